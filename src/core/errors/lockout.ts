// The cause of a lock-out, and the ways out of it. Errors and warnings share these texts.
import { hostAlias } from '../network/gateway.ts';
import type { Lockout, LockoutFinding } from '../guest/lockout.ts';
import type { NextCommand } from './classes.ts';

const lastResort = 'If that fails, restore a snapshot, which discards later changes';

interface Advice {
  readonly text: string;
  readonly command: NextCommand;
}

/** `script` runs as root in the guest. It avoids single quotes, which would be hard to read once it is quoted. */
type Repair = Advice | { readonly text: string; readonly script: string };

/** The text omits `lockoutCommand`, which is printed on its own line. */
export function describeLockout(node: string, lockout: Lockout): string {
  const connection =
    lockout.hasOpenConnection === true
      ? '. Only exec still works, over an old connection, for up to ten idle minutes'
      : '';
  return `${describeLockoutCause(lockout)}${connection}. ${advise(node, lockout).text}`;
}

export function lockoutCommand(node: string, lockout: Lockout): NextCommand {
  return advise(node, lockout).command;
}

export function describeLockoutCause({ cause, user, detail }: Lockout): string {
  switch (cause) {
    case 'login_key':
      return `the guest refuses the login key of ${user}`;
    case 'host_key':
      return 'the guest presented an unexpected host key';
    case 'closed_port':
      return "the guest's SSH port is closed";
    case 'filtered_port':
      return 'the guest drops new connections to its SSH port';
    case 'login_shell':
      return `the login shell of ${user} refuses logins (${detail})`;
    case 'expired_account':
      return `the account or password of ${user} has expired (${detail})`;
    case 'sudo_rule':
    case 'sudo_terminal':
      return `Paddock needs sudo without a password or a terminal, but the guest refuses that for ${user} (${detail})`;
  }
}

function advise(node: string, lockout: Lockout): Advice {
  const { findings = [], access = 'root_console', user } = lockout;
  if (lockout.mayBeBooting === true)
    return { text: 'It may still be booting, so wait for it', command: ['start', node] };
  const repairs =
    findings.length === 0 ? [repairCause(node, lockout)] : findings.map((each) => repairFinding(node, user, each));
  const scripts: string[] = [];
  for (const repair of repairs) {
    if ('command' in repair) return repair;
    scripts.push(repair.script);
  }
  const text = repairs.map((repair) => repair.text).join('. ');
  const script = scripts.join(' && ');
  switch (access) {
    case 'root_console':
      return { text, command: ['console', '--root', node, '--run', script] };
    case 'connection':
      return { text, command: ['exec', node, '--', 'sudo', 'sh', '-c', script] };
    case 'serial_console':
      return { text: `${text}. As root on the serial console, run: ${script}`, command: ['console', node] };
  }
}

function repairCause(node: string, { cause, user, access, findings }: Lockout): Repair {
  const examine = { text: 'Check the node to find the repair', command: ['status', '--check', node] };
  const manually = (text: string): Advice => ({
    text: `${text}. ${lastResort}`,
    command: access === 'root_console' ? ['console', '--root', node] : ['console', node],
  });
  switch (cause) {
    case 'login_key':
      if (access === undefined) return examine;
      if (findings === undefined)
        return { text: 'If the key was removed, a restart puts it back', command: ['restart', node] };
      return manually("The key is in place, so read the SSH server's log, and check DenyUsers and AuthorizedKeysFile");
    case 'host_key':
      return {
        text: "A restart puts the node's own key back, if sshd_config still has HostKey /etc/ssh/ssh_host_ed25519_key",
        command: ['restart', node],
      };
    case 'closed_port':
    case 'filtered_port':
      if (access === undefined) return examine;
      return manually(
        `If the SSH server has moved to another port, set vm_ssh_port. Otherwise check that the server runs, the management NIC is up and the firewall accepts ${hostAlias}`,
      );
    case 'login_shell':
      return {
        text: 'Restore the shell. Hardening often disables accounts with a UID below 1000, which node_admin_uid: 1000 avoids in a new lab',
        // Not every guest has usermod.
        script: `sed -i "/^${user}:/s,[^:]*$,/bin/bash," /etc/passwd`,
      };
    case 'expired_account':
      return { text: 'Remove the expiry', script: `chage -E -1 -M -1 -d -1 ${user}` };
    case 'sudo_rule':
      return { text: 'Restore the sudo rule', script: `echo "${user} ALL=(ALL) NOPASSWD:ALL" >>/etc/sudoers` };
    case 'sudo_terminal':
      return { text: 'Exempt the user from requiretty', script: `echo Defaults:${user} \\!requiretty >>/etc/sudoers` };
  }
}

function repairFinding(
  node: string,
  user: string,
  { kind, words: [portOrUnit = '', ...names] }: LockoutFinding,
): Repair {
  const name = names.join(' ');
  // sshd merges repeated lists, and the first line is outside every Match block.
  const allow = (list: string, entry: string): Repair => ({
    text: `Add ${entry} to the SSH server's ${list}`,
    script: `sed -i "1i ${list} ${entry}" /etc/ssh/sshd_config && systemctl try-reload-or-restart ${portOrUnit}`,
  });
  const accept = (firewall: string): string => `Let ${firewall} accept SSH from ${hostAlias}`;
  const untilReload = 'The new rule lasts until the rules are reloaded';
  switch (kind) {
    case 'missing_key':
      return {
        text: 'The key is missing from authorized_keys, and a restart puts it back',
        command: ['restart', node],
      };
    case 'disk_errors':
      return {
        text: 'Its console shows a failed file system, which a restart mounts again',
        command: ['restart', node],
      };
    case 'moved_port':
      return {
        text: `The SSH server has moved. Set vm_ssh_port: ${portOrUnit} in the manifest first`,
        command: ['up', node],
      };
    case 'key_mode':
      return {
        text: "Remove other users' write access to authorized_keys",
        script: `chmod go-w ~${user} ~${user}/.ssh ~${user}/.ssh/authorized_keys`,
      };
    case 'allow_users':
      return allow('AllowUsers', user);
    case 'allow_groups':
      return allow('AllowGroups', name);
    case 'stopped_server':
      return {
        text: 'Start the SSH server',
        script: `systemctl unmask ${portOrUnit} && systemctl enable --now ${portOrUnit}`,
      };
    case 'ufw':
      return {
        text: accept(kind),
        script: `ufw prepend allow proto tcp from ${hostAlias} to any port ${portOrUnit}`,
      };
    case 'firewalld': {
      const trust = `firewall-cmd --zone=trusted --change-source=${hostAlias}`;
      return {
        text: `Let firewalld accept all connections from ${hostAlias}`,
        script: `${trust} && ${trust} --permanent`,
      };
    }
    case 'iptables':
      return {
        text: `${accept(kind)}. ${untilReload}`,
        script: `iptables -I INPUT -s ${hostAlias} -p tcp --dport ${portOrUnit} -j ACCEPT`,
      };
    case 'nftables':
      return {
        text: `${accept(`the nftables chain ${name}`)}. ${untilReload}`,
        script: `nft insert rule ${name} ip saddr ${hostAlias} tcp dport ${portOrUnit} accept`,
      };
  }
}
