// The labels of findings about a manifest, or about the source of a conversion.
import type { Notice } from '../../manifest/diagnostics.ts';
import type { FindingKind, FindingLevel } from '../reports.ts';
import type { LabelSet } from './label-set.ts';

const levels: LabelSet<Notice['level'] | FindingLevel | 'differs'> = {
  title: 'finding level',
  shownIn: 'the notices about a manifest, and the findings of init --from',
  labels: {
    warning: 'The command continues, but the finding is probably a mistake. Check the line that it names.',
    note: 'The finding is for your information, and needs no action.',
    differs:
      'The converted lab behaves differently from its source, so init exits with 5. Follow the advice in that line.',
    behavior:
      'The converted lab behaves differently from its source, which the text output marks with differs. Follow the advice in the message.',
  },
};

type InventoryFindingKind = 'inventory' | 'local_task' | 'real_address';

const inventoryKinds: LabelSet<InventoryFindingKind> = {
  title: 'inventory finding',
  shownIn: 'the JSON key findings of init --from',
  labels: {
    inventory:
      'A part of the inventory was left out, or Ansible reads it differently. Check whether the lab needs its hosts.',
    local_task:
      'A play, task, lookup or plugin acts on your computer, so read it before you run a playbook. In a rehearsal, a run skips such tasks, but not lookups and plugins.',
    real_address:
      "A file has an address that leads out of the lab. Override its variable in the step's extra_vars, or limit the nodes with init --rehearsal, which does not limit lookups.",
  },
};

const findingKinds: LabelSet<Exclude<FindingKind, InventoryFindingKind>> = {
  title: 'Vagrantfile finding',
  shownIn: 'the JSON key findings of init --from',
  labels: {
    box: 'The box has no matching image, or became another release or one that is out of support. Check vm_image, and the package names in the steps.',
    disk: 'A disk setting was not converted as written. Check vm_disk and vm_disks.',
    folder:
      'A synced folder was left out, or works differently as a share or a copy. Check vm_shares and the copy steps.',
    forward: 'A forwarded port was left out or changed. Check vm_ports.',
    host_command:
      'The Vagrantfile runs a command on the host, and the conversion did not run it. Check the values that depend on its output.',
    host_file:
      'The Vagrantfile writes or looks for a file on the host. If the lab needs that file, create it yourself, or copy it with a step.',
    machine: "A machine's name, size, login user or autostart was changed or left out. Check its host in the manifest.",
    manifest: 'The generated manifest is not valid yet. Make the edit in the message, then run paddock validate.',
    network: "A network or an address was changed or left out. Check the host's address and vm_nics.",
    provisioner:
      'A provisioner or one of its options has no exact equivalent. Check vm_provision, and add a step for whatever is missing.',
    script:
      'A script or a playbook depends on Vagrant or VirtualBox, for example on a device name or a reboot. Edit the line that the finding names.',
    secret: 'A key or a password was kept out of the manifest. Supply it as the message describes.',
    setting: 'A setting, a trigger or a plugin has no equivalent in Paddock. Check whether the lab depends on it.',
  },
};

export const findingLabels: readonly LabelSet[] = [levels, findingKinds, inventoryKinds];
