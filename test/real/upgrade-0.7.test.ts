/** @module-tag root */
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { downloadList, fetchFile, openInternet } from '../lab/network/internet.ts';
import { withOutsideResolver } from '../lab/network/outside.ts';
import { guestMarks, openUpgradeLab, withoutBootId } from '../lab/releases/upgrade-lab.ts';

const timeout = 20 * 60_000;

const manifestOf = (names: readonly string[]) => `all:
  vars:
    vm_image: local-mini
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_internet: ${downloadList}
    vm_disks: [{ path: /data, size: 64MiB }]
    vm_provision:
      - { name: once, rerun: changed, run: echo ran >>ran }
      - { name: file, rerun: changed, copy: note, to: ~/note }
      - { name: play, rerun: changed, playbook: site.yml, inputs: [] }
  hosts: { ${names.map((name, index) => `10.10.10.${10 + index}: { nodename: ${name} }`).join(', ')} }
`;
const playbook = '[{ hosts: all, gather_facts: false, tasks: [raw: echo played >>note] }]';

async function openListedLab(names: readonly string[]) {
  const outside = temporaryDirectory('paddock-outside-');
  const under = withOutsideResolver(outside);
  const upgrade = openUpgradeLab('0.7.0', manifestOf(names), { under, isolateNetwork: true });
  const { lab } = upgrade;
  writeFileSync(join(lab.folder, 'note'), 'copied\n');
  writeFileSync(join(lab.folder, 'site.yml'), playbook);
  const internet = await openInternet(lab.enterNetwork, outside);
  onTestFinished(internet.stop);
  const marks = guestMarks(names);
  const takeOver = async (note: string) => {
    await upgrade.expectTakeover(names);
    const script = `cat note; ${fetchFile('files.example.test')}; bash -c ': </dev/tcp/192.0.2.9/22' || echo refused`;
    for (const name of names) expect(await lab.guest(name, script)).toBe(`${note}\ncontents\nrefused\n`);
    expect(internet.lines.filter((line) => line.startsWith('production'))).toEqual([]);
    return marks.readMarks(upgrade.current);
  };
  return { ...upgrade, ...marks, takeOver };
}

test('running and suspended nodes of 0.7 keep their memory, list and log, and repeat no step', {
  timeout,
}, async () => {
  const names = ['running', 'suspended'];
  const { lab, released, current, inGuests, mark, takeOver } = await openListedLab(names);
  await released('up');
  const saved = await mark(released, 'saved');
  await released('snapshot', 'save', 'warm');
  await inGuests(released, `echo edited >>note; ! ${fetchFile('hooks.corp.test')}`);
  const latest = await mark(released, 'latest');
  await lab.check('status --check --exit-code');
  await released('suspend', 'suspended');
  const vms = lab.vms();

  expect(await takeOver('copied\nplayed\nedited')).toEqual(latest);
  expect(lab.vms()).toEqual(expect.arrayContaining(vms));
  expect(await lab.guest('running', 'ssh suspended hostname')).toBe('suspended\n');
  for (const name of names) {
    const { refused } = await lab.json(`logs ${name} --source network`);
    expect(refused.map(({ destination }) => destination).sort()).toEqual(['192.0.2.9:22', 'hooks.corp.test']);
  }

  await current('snapshot', 'restore', 'warm', '--yes');
  expect(await takeOver('copied\nplayed')).toEqual(saved);

  await current('restart');
  expect(withoutBootId(await takeOver('copied\nplayed'))).toEqual(withoutBootId(saved));
});

test('a template of 0.7 stays readable, and its node is adopted with its list', { timeout }, async () => {
  const { lab, released, mark, takeOver } = await openListedLab(['box']);
  const { saved } = JSON.parse(await released('up', '--cache', '--json')).cache;
  await released('purge', '--yes');
  expect(JSON.parse(await released('up', '--cache', '--json')).cache).toMatchObject({ result: 'hit', template: saved });
  expect((await lab.json('image list')).templates).toContainEqual(
    expect.objectContaining({ id: saved, nodes: ['box'], steps: ['once', 'file', 'play'], problem: null }),
  );
  const cached = await mark(released, 'cached');
  expect(await takeOver('copied\nplayed')).toEqual(cached);

  const nodeFile = join(lab.home, lab.state().nodes.box.folder, 'node.json');
  expect(JSON.parse(readFileSync(nodeFile, 'utf8')).format).toBe(3);
  const [{ pid }] = lab.vms();
  const state = join(lab.home, 'state');
  for (const name of readdirSync(state)) rmSync(join(state, name), { recursive: true });
  await lab.check('recover --adopt --yes');
  expect((await lab.json('status')).nodes).toMatchObject([{ pid, destinations: ['*.cdn.test', 'files.example.test'] }]);

  await lab.check('purge --yes');
  await lab.check('image prune --templates');
  expect((await lab.json('image list')).templates).toEqual([]);
});
