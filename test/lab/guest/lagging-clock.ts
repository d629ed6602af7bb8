// A guest whose clock is set back looks like a guest whose host has slept.
import { expect } from 'vitest';

const recordTime = 'date +%s >/tmp/seen';

export const clockProject = {
  'paddock.yml': `all:
  vars:
    vm_image: local-mini
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_disks: []
    vm_internet: []
    vm_provision:
      - { name: shell, manual: true, run: ${recordTime} }
      - { name: play, manual: true, playbook: site.yml }
  hosts:
    10.10.10.10: { nodename: box }
`,
  'site.yml': `[{ hosts: all, gather_facts: false, tasks: [raw: ${recordTime}] }]`,
  'time.sh': recordTime,
};

export const clockCommands = [
  'provision --step shell',
  'provision --step play',
  'provision --script time.sh',
  'ansible-playbook site.yml',
];

/** Sets the clock of `box` off by `before` hours, and expects the commands, run at the same time, to see `after`. */
export async function expectClockOffset(lab, commands: readonly string[], { before, after }) {
  const nowSeconds = () => Math.round(Date.now() / 1000);
  await lab.guest('box', `rm -f /tmp/seen; date -s @${nowSeconds() + before * 3600}`, { sudo: true });
  const startSeconds = nowSeconds();
  await Promise.all(commands.map((command) => lab.check(command)));
  const seenSeconds = Number(await lab.guest('box', 'cat /tmp/seen')) - after * 3600;
  expect(seenSeconds).toBeGreaterThan(startSeconds - 60);
  expect(seenSeconds).toBeLessThan(nowSeconds() + 60);
}
