// Reports the settings that no part of the translation has taken, and what the file tried to do on the host.
import { notNeeded, reportUntranslated, type Rule } from './rules.ts';
import type { Reporter } from '../findings.ts';
import { type MachineContext, type Project, resolveHostPath } from './project.ts';
import { hostsPluginNote } from './provisioners.ts';
import type { HostEffect } from './recording.ts';

const settingRules: readonly Rule[] = [
  [
    /^landrush\.host$|^dns\.patterns?$/u,
    'behavior',
    'the lab has no DNS server. List the names in vm_alias or vm_hosts',
  ],
  [
    /^(?:hostmanager|hostsupdater|multihostsupdater|goodhosts|landrush|dns)\.|^vm\.allow_hosts/u,
    'note',
    hostsPluginNote,
  ],
  [/^(?:\w+_)?proxy\./u, 'note', "was left out. To use the host's proxy, set vm_proxy: host"],
  [/^vm\.box_version$/u, 'note', 'images have other version numbers. To pin one, set vm_version'],
  [/^vm\.box_url$/u, 'note', 'was left out, because Paddock does not import boxes'],
  [/^vm\.boot_timeout$/u, 'note', 'was left out. Paddock adapts the limit to the host; vm_boot_timeout overrides it'],
  [/^ssh\.forward_x11$/u, 'note', 'steps get no forwarding. For a login, use ssh -X with paddock ssh-config'],
  [
    /^ssh\.(?:forward_env|shell|sudo_command|export_command_template)$/u,
    'behavior',
    'steps run in Bash, with only the variables in env',
  ],
  [/^vm\.cloud_init$/u, 'behavior', 'was left out. Put the user data in a file, and name it in vm_user_data'],
  [/^env\.(?:enable|load)$/u, 'behavior', 'the variables of .env were not loaded. Pass them with --env'],
  [/^timezone\./u, 'behavior', 'was left out. Set vm_timezone'],
  [/^winrm\.|^vm\.communicator$/u, 'behavior', 'Paddock runs Linux guests and reaches them with SSH'],
  [
    /^(?:ssh|vbguest|cache|vagrant|nfs|smb)\.|^vm\.(?:box_\w+|post_up_message|guest|graceful_halt_timeout|usable_port_range|base_mac|allow_fstab_modification|allowed_synced_folder_types|ignore_box_vagrantfile)$/u,
    'note',
    notNeeded,
  ],
];

const ownLoginNote =
  "nodes accept only the lab's own key. For your own commands, use paddock ssh-config, or paddock-inventory for Ansible";

export function reportLeftovers({ machine, report }: MachineContext): void {
  const { settings } = machine;
  if (settings.take('ssh.insert_key') === false)
    report.note('setting', 'ssh.insert_key', settings.locate('ssh.insert_key'), ownLoginNote);
  if (settings.flag('ssh.private_key_path'))
    report.note('setting', 'ssh.private_key_path', settings.locate('ssh.private_key_path'), ownLoginNote);
  reportUntranslated(report, settings, { kind: 'setting', prefix: '', rules: settingRules });
  for (const { name, at } of machine.triggers)
    report.behavior('setting', name, at, 'Paddock has no triggers. Use a step, or a script around the paddock command');
}

export function reportEffects(report: Reporter, project: Project, effects: readonly HostEffect[]): void {
  for (const { kind, subject, at } of effects) {
    const path = (): ReturnType<typeof resolveHostPath> => resolveHostPath(project, subject);
    switch (kind) {
      case 'command': {
        const isPluginSetup = /^vagrant plugin\b/u.test(subject);
        const message = isPluginSetup ? 'was not run' : 'was not run. If the lab needs it, run it before paddock up';
        report[isPluginSetup ? 'note' : 'behavior']('host_command', subject, at, message);
        break;
      }
      case 'query':
        report.behavior(
          'host_command',
          subject,
          at,
          'was not run, so its output was empty. Check the values that depend on it',
        );
        break;
      case 'answered_query':
        report.note('host_command', subject, at, 'was answered for this host, without running the command');
        break;
      case 'write':
        if (subject.includes('/.vagrant')) report.note('host_file', path().written, at, 'was not written');
        else
          report.behavior('host_file', path().written, at, 'was not written. If the lab needs it, create it yourself');
        break;
      case 'home_lookup': {
        const message = 'exists, but the file saw an empty home directory. Add the settings that depend on it';
        if (path().file !== null) report.behavior('host_file', path().written, at, message);
        break;
      }
      case 'key_read':
        report.note('secret', path().written, at, 'was not read, so that no key reaches the manifest');
        break;
      case 'plugin':
        report.behavior('setting', subject, at, 'the plugin that the file defines has no effect. Use a step');
        break;
    }
  }
}
