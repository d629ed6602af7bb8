// The ways to move a task of a node's play to this computer. The converter and the Ansible plugin must agree on them.

export interface LocalSpelling {
  readonly name: string;
  /** Added to the task. `local_action` is absent, because it replaces the task's module. */
  readonly keywords: object;
  /** The lines that an INI inventory needs before its first section. No two cases share a host. */
  readonly inventory?: readonly string[];
  /** Without `vm_ansible`, the task runs in the node. */
  readonly needsVmAnsible?: true;
}

const connections = ['local', 'ansible.builtin.local', 'ansible.legacy.local'];

export const localSpellings: readonly LocalSpelling[] = [
  ...['localhost', '127.0.0.1', '::1'].map((host) => ({
    name: `delegation to ${host}`,
    keywords: { delegate_to: host },
  })),
  ...connections.flatMap((connection, index): LocalSpelling[] => [
    { name: `the variable for ${connection}`, keywords: { vars: { ansible_connection: connection } } },
    { name: `the keyword for ${connection}`, keywords: { connection }, needsVmAnsible: true },
    {
      name: `delegation to a host with ${connection}`,
      keywords: { delegate_to: `ctl${index}` },
      inventory: [`ctl${index} ansible_connection=${connection}`],
    },
  ]),
  {
    name: 'delegation to a local host with a loopback address',
    keywords: { delegate_to: 'ctl.example.test' },
    inventory: ['ctl.example.test ansible_host=127.0.0.1 ansible_connection=local'],
  },
  { name: 'computed delegation', keywords: { delegate_to: '{{ runner }}', vars: { runner: 'localhost' } } },
  { name: 'delegation in a loop', keywords: { delegate_to: '{{ item }}', loop: ['localhost'] } },
  { name: 'a computed connection', keywords: { vars: { ansible_connection: '{{ transport }}', transport: 'local' } } },
];
