// The scenarios of `paddock changes` that run on several images. The node is `meta`.
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { writeProject } from '../provision/ansible-project.ts';

/** One line for each change, such as `files added /etc/motd: mode 0600`. */
export function changeLines({ changes }): string[] {
  return changes.map(({ section, kind, name, details }) =>
    [`${section} ${kind} ${name}`, details.join(', ')].filter(Boolean).join(': '),
  );
}

const tasks = [
  { copy: { dest: '/etc/app.conf', content: 'workers = 2\n' } },
  { user: { name: 'app', system: true } },
  { systemd: { name: 'systemd-journald', state: 'started' } },
  { shell: 'echo same >/etc/rewritten.new && mv /etc/rewritten.new /etc/rewritten' },
];

export async function expectNoChangesAtRest(lab) {
  const expectNone = async (phase, event = null) => {
    const { exit, json } = await lab.runJson('changes --exit-code');
    expect.soft({ exit, ...json.nodes?.[0] }, phase).toMatchObject({ exit: 0, event, changes: [], unread: [] });
  };
  writeProject(lab.folder, { 'site.yml': [{ hosts: 'all', become: true, tasks }] });
  const play = () =>
    lab.check('ansible-playbook site.yml', { env: { ANSIBLE_PIPELINING: '1', ANSIBLE_TIMEOUT: '120' } });
  await play();
  await lab.check('changes --save rest');
  await lab.check('snapshot save rest');
  await sleep(5 * 60_000);
  await expectNone('five idle minutes');
  await lab.guest('meta', 'sudo touch /etc/undone');
  await lab.check('changes --exit-code', { exit: 10 });
  await lab.check('snapshot restore rest --yes');
  await expectNone('a restore');
  await play();
  await expectNone('an idempotent playbook');
  await lab.check('restart');
  await expectNone('a reboot', 'rebooted');
}
