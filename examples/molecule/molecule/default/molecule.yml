# Run `molecule test` in the role's directory, with paddock and paddock-inventory on PATH.
# PADDOCK_IMAGE selects another system. `molecule converge` keeps existing nodes, so run `molecule destroy` before you change it.
#
# The scenario has its own lab directory, so `destroy` cannot delete another lab. It is beside Molecule's ephemeral
# directory, because Molecule deletes the files inside. Its path includes the scenario's, because two checkouts with the
# same name share an ephemeral directory.
driver:
  name: default
  options:
    # The connection details come from inventory.sh.
    managed: false
    login_cmd_template: paddock --home "${MOLECULE_EPHEMERAL_DIRECTORY}.labs${MOLECULE_SCENARIO_DIRECTORY}" ssh ${LOGIN_NODE}

# The nodes are in paddock.yml. `molecule login` needs this entry, which is no host because it has no group.
# To choose a node, run `LOGIN_NODE=web molecule login`.
platforms:
  - { name: lab, groups: [] }

ansible:
  env:
    PADDOCK_HOME: ${MOLECULE_EPHEMERAL_DIRECTORY}.labs${MOLECULE_SCENARIO_DIRECTORY}
    PADDOCK_INVENTORY_MANIFEST: ${MOLECULE_SCENARIO_DIRECTORY}/paddock.yml
  executor:
    args:
      ansible_playbook:
        - --inventory=${MOLECULE_SCENARIO_DIRECTORY}/paddock.yml
        - --inventory=${MOLECULE_SCENARIO_DIRECTORY}/inventory.sh
  cfg:
    inventory:
      # Otherwise Ansible dials the inventory addresses if paddock-inventory is not installed.
      any_unparsed_is_failed: true
    ssh_connection:
      pipelining: true

# The role needs nothing from Ansible Galaxy.
prerun: false

scenario:
  create_sequence: [create]
  converge_sequence: [create, converge]
  destroy_sequence: [destroy]
  test_sequence: [destroy, syntax, create, converge, idempotence, verify, destroy]
