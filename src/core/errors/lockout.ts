// The cause of a lock-out, and the ways out of it. Errors and warnings share these texts.
import type { Lockout } from '../guest/lockout.ts';
import type { CommandFormatter, NextCommand } from './classes.ts';

const lastResort = 'If that fails, restore a snapshot, which discards later changes';

export function describeLockout(node: string, lockout: Lockout, run: CommandFormatter): string {
  const sentences = [describeLockoutCause(lockout)];
  if (lockout.mayBeBooting === true) sentences.push(`If it is still booting, wait with ${run(['start', node])}`);
  if (lockout.hasOpenConnection === true) {
    const exec = run(['exec', node, '--', 'sudo', 'COMMAND']);
    sentences.push(`Only an old connection still works, for up to ten idle minutes: ${exec}`);
  }
  return [...sentences, advice(node, lockout, run), lastResort].join('. ');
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

function advice(node: string, { cause, user, hasOpenConnection }: Lockout, run: CommandFormatter): string {
  const shell = (): string =>
    `${hasOpenConnection === true ? 'that connection or ' : ''}${run(['console', '--root', node])} (on local-mini, omit --root)`;
  switch (cause) {
    case 'login_key':
      return `To put the key back, run ${run(['restart', node])}. Otherwise use ${shell()} to add the lab's keys/login.pub to ~${user}/.ssh/authorized_keys, and to check that file's permissions and AllowUsers in sshd_config`;
    case 'host_key':
      return `To put the node's own key back, run ${run(['restart', node])}. Otherwise use ${shell()} to check that sshd_config has HostKey /etc/ssh/ssh_host_ed25519_key`;
    case 'closed_port':
      return `If the SSH server has moved to another port, set vm_ssh_port in the manifest and apply it with up. Otherwise use ${shell()} to start the server, or to let the firewall accept SSH from 10.0.2.2`;
    case 'filtered_port':
      return `Use ${shell()} to let the firewall accept SSH from 10.0.2.2, for example with "nft insert rule inet filter input ip saddr 10.0.2.2 accept", and to check that the management NIC is up. If the SSH server has moved to another port, set vm_ssh_port`;
    case 'login_shell':
      return `Use ${shell()} to run "usermod -s /bin/bash ${user}". Hardening often disables accounts with a UID below 1000, which node_admin_uid: 1000 avoids in a new lab`;
    case 'expired_account':
      return `Use ${run(['console', '--root', node])} to run "chage -E -1 -M -1 -d -1 ${user}"`;
    case 'sudo_rule':
      return `Use ${shell()} to run "echo '${user} ALL=(ALL) NOPASSWD:ALL' >>/etc/sudoers"`;
    case 'sudo_terminal':
      return `Use ${shell()} to run "echo 'Defaults:${user} !requiretty' >>/etc/sudoers"`;
  }
}

export function lockoutCommands(node: string, lockout: Lockout | undefined): readonly NextCommand[] {
  if (lockout === undefined) return [];
  if (lockout.mayBeBooting === true) return [['start', node]];
  const isUndoneByBoot = lockout.cause === 'login_key' || lockout.cause === 'host_key';
  return [isUndoneByBoot ? ['restart', node] : ['console', '--root', node]];
}
