name: Bug report
description: Report a command that fails or gives a wrong result
body:
  - type: markdown
    attributes:
      value: >-
        Reports are public, so remove passwords and private names from everything that you paste.
        For a vulnerability, follow SECURITY.md instead.
  - type: textarea
    id: problem
    attributes:
      label: Problem
      description: Give the commands that you ran, their output, and the result that you expected.
    validations: { required: true }
  - type: textarea
    id: doctor
    attributes:
      label: Output of paddock doctor --boot --json
      description: >-
        This command checks your host and boots a temporary lab. If the problem concerns one image, name it, as in
        `paddock doctor --boot d13 --json`. Paste the output even if the command fails.
      render: json
    validations: { required: true }
  - type: textarea
    id: manifest
    attributes:
      label: Manifest
      description: Give the smallest paddock.yml that shows the problem.
      render: yaml
  - type: textarea
    id: ansible
    attributes:
      label: Output of ansible --version
      description: Add this if the problem concerns a playbook.
      render: text
