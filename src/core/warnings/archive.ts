// What an import dropped or changed, and what an export left to do.
import { type Caused, defineWarning, describeCauses, type OnNode } from './fields.ts';

export const archiveWarningTexts = {
  share_not_imported: defineWarning<{ guest: string }>(
    (f, run) =>
      `the share at ${f.guest} was not imported. To share a directory, add vm_shares to a manifest and run ${run(['reload', '--shares'])}`,
    'An import attaches no directory of this host. To share one, add vm_shares to a manifest and run paddock reload --shares.',
  ),
  forward_made_local: defineWarning<{ forward: string }>(
    (f) => `the forward ${f.forward} listens only on 127.0.0.1`,
    'An imported forward listens only on 127.0.0.1. To open it to other machines, set its address in vm_ports and run paddock up.',
  ),
  bridge_not_imported: defineWarning(
    () => 'vm_network changed from bridge to user. To use the bridge, import with --bridge',
    'The exported lab used a bridge, but the imported lab uses vm_network: user. To keep the bridge, import with --bridge.',
  ),
  protection_not_imported: defineWarning(
    () => 'vm_protect was turned off',
    'An import turns vm_protect off. To protect the nodes again, set it in a manifest and run paddock up.',
  ),
  accelerator_replaced: defineWarning<{ from: string }>(
    (f) => `vm_accel changed from ${f.from} to auto, because this host lacks it`,
    'This host lacks the accelerator that the exported lab asked for, so vm_accel became auto. No action is needed.',
  ),
  architecture_pinned: defineWarning<{ arch: string }>(
    (f) => `vm_arch changed from native to ${f.arch}, so the guests use slow software emulation`,
    'The guests have another architecture than this host, so they use slow software emulation. For full speed, import the archive on a host of their architecture.',
  ),
  firmware_vars_replaced: defineWarning(
    () => 'its UEFI variables were reset, because they do not fit the firmware of this host',
    "The node's UEFI variables do not fit the firmware of this host, and were reset. If the guest relies on its own boot entries, add them again.",
  ),
  source_key_exported: defineWarning<{ nodes: readonly string[] }>(
    (f) =>
      `the disks of ${f.nodes.join(', ')} are copies, so the archive may contain the control key of the lab that built them. If that is another lab that still exists, export it too, which replaces its key`,
    'The disks come from a clone, the cache, an image or an import, so the archive may contain the control key of the lab that built them. If that is another lab that still exists, export it too, which replaces its key.',
  ),
  project_exported: defineWarning(
    () =>
      "a step with run_on: control copied the manifest's directory to ~/paddock-project. The archive therefore contains the manifest and files such as .env. Check them for passwords before you share it",
    "A step with run_on: control copied the manifest's directory into a guest, so the archive contains it. Check those files for passwords before you share the archive.",
  ),
  control_key_not_replaced: defineWarning<OnNode & Caused>((f, run) => {
    const cause = f.causes.length === 0 ? '' : `: ${describeCauses(f, run)}`;
    return `the guest still accepts the control key that is in the archive${cause}. To replace it, run ${run(['up', f.node])}`;
  }, 'The guest still accepts the control key that is in the archive. To replace the key, run paddock up NODE.'),
};
