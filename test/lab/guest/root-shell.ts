import { expect } from 'vitest';
import { inTerminal } from '../in-terminal.ts';
import type { Lab } from '../open-lab.ts';

/** The denials that Debian's policy gives to Debian's own services. None involves a process of Paddock, or a file that it writes. */
const stockDenials = [
  /\{ dac_read_search \} for +comm="useradd" .*:useradd_t:.*tclass=capability/u,
  /\{ read \} for +comm="agetty" name="\/" dev="tmpfs" .*:getty_t:.*:tmpfs_t:/u,
  /\{ search \} for +comm="systemd-journal" name="\/" dev="tmpfs" .*:syslogd_t:.*:tmpfs_t:/u,
  // The policy hides systemd's credentials from its own generator. Only guests with systemd-networkd need them.
  /\{ read \} for +comm="systemd-debug-g" name="\/" dev="tmpfs" .*:systemd_generator_t:.*:tmpfs_t:/u,
  /\{ read \} for +comm="chronyd" name="chrony-dhcp" .*:chronyd_t:.*:NetworkManager_runtime_t:/u,
  /\{ create \} for +comm="sshd-session" name="wtmp\.db" .*:sshd_t:.*:var_log_t:/u,
  /\{ relabelfrom \} for +comm="systemd-tmpfile" name="root" .*:systemd_tmpfiles_t:.*:user_home_dir_t:/u,
];

function causedDenials(denials: readonly string[]) {
  return denials.filter((denial) => !stockDenials.some((known) => known.test(denial)));
}

/** Pipes a script to `console --root`, requires exit status 0 and returns the output. */
export async function asRoot(lab: Lab, node: string, script: string) {
  const { exit, stdout, stderr } = await lab.run(['console', node, '--root'], { stdin: script });
  expect(exit, stdout + stderr).toBe(0);
  return stdout;
}

/** Checks the piped and the interactive shell of a systemd guest. */
export async function expectRootShell(lab: Lab, node: string) {
  expect(await asRoot(lab, node, 'id -u')).toBe('0\n');
  const terminal = inTerminal(lab, `paddock console ${node} --root`);
  try {
    await terminal.shows(/root@\S+# /u, 120_000);
    terminal.type('echo "uid=$(id -u) $(tty)"; exit 9\r');
    await terminal.shows(/uid=0 \/dev\/pts\//u);
    expect(await terminal.ended).toBe(9);
  } finally {
    terminal.close();
  }
}

/** Checks the current boot of a guest with SELinux. An imported image must have restarted since its first boot. */
export async function expectNoDenials(lab: Lab, node: string) {
  expect(await asRoot(lab, node, 'cat /sys/fs/selinux/enforce')).toBe('1');
  const log = await asRoot(lab, node, 'dmesg; ausearch --input-logs --raw -m avc,user_avc -ts boot; true');
  const denials = log.split('\n').filter((line) => /avc: +denied/u.test(line));
  expect(causedDenials(denials.map((line) => line.replaceAll(/\b(?:pid|ino)=\d+ /gu, '')))).toEqual([]);
}
