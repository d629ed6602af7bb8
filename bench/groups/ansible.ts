// Times a playbook with one `debug` task, which opens no connection, with and without `paddock` in front.
import { spawnSync } from 'node:child_process';
import { execa } from 'execa';
import { writeProject } from '../../test/lab/provision/ansible-project.ts';
import type { Lab } from '../../test/lab/open-lab.ts';
import { miniManifest, openMiniLab, run } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import type { Subject } from '../subject.ts';
import { targets } from '../targets.mjs';

const series = { series: 'wrapped', baseline: 'plain' };
const inventoryHosts = 300;

export function ansibleSuites(options: Options): Suite[] {
  return [[playbook(options)], [rehearsal(options)]];
}

function playbook({ rounds }: Options): Measurement {
  return {
    groups: ['default', 'ansible'],
    rounds,
    skipReason,
    rows: [{ name: 'ansible-playbook with one task', ...series, target: targets.ansible }],
    async open(subject) {
      const lab = await openMiniLab(subject, { manifest: miniManifest(1) });
      writeProject(lab.folder, { 'debug.yml': [{ hosts: 'all', gather_facts: false, tasks: [{ debug: {} }] }] });
      await run(lab, ['up']);
      return () => timeBoth(subject, lab, ['-i', 'paddock.yml', 'debug.yml']);
    },
  };
}

function rehearsal({ rounds }: Options): Measurement {
  const name = `Ansible: one debug task with vm_ansible, for one node of ${inventoryHosts} hosts`;
  const settings = { local_tasks: false, skip: ['Announce *', 'backup'], overrides: 'lab/' };
  const manifest = miniManifest(1)
    .replace('vars: {', `vars: { vm_internet: [packages], vm_ansible: ${JSON.stringify(settings)},`)
    .replace('10.10.10.10: { nodename: n0 }', 'web0: { ansible_host: 10.10.10.10 }');
  const hosts = Array.from(
    { length: inventoryHosts },
    (_, index) => `web${index} ansible_host=198.18.${Math.floor(index / 100)}.${(index % 100) + 1}\n`,
  );
  // Without the limit, the baseline would run the task for every host.
  const args = ['-i', 'hosts.ini', '--limit', 'web0', 'debug.yml'];
  return {
    groups: ['ansible'],
    rounds,
    skipReason,
    rows: [{ name, ...series, target: targets.rehearsal }],
    async open(subject) {
      const lab = await openMiniLab(subject, { manifest });
      writeProject(lab.folder, {
        'hosts.ini': `[web]\n${hosts.join('')}`,
        'group_vars/all.yml': { origin: 'from the project' },
        'lab/group_vars/all.yml': { origin: 'from the override' },
        'debug.yml': [{ hosts: 'all', gather_facts: false, tasks: [{ debug: { var: 'origin' } }] }],
      });
      await run(lab, ['up']);
      const output = await run(lab, ['ansible-playbook', ...args]);
      if (!output.includes('from the override')) throw new Error(`vm_ansible had no effect:\n${output}`);
      return () => timeBoth(subject, lab, args);
    },
  };
}

async function timeBoth(subject: Subject, lab: Lab, args: readonly string[]): Promise<void> {
  const options = { cwd: lab.folder, env: { ...lab.env, LC_ALL: 'C.UTF-8' }, extendEnv: false };
  await subject.time('wrapped', () => run(lab, ['ansible-playbook', ...args]));
  await subject.time('plain', () => execa('ansible-playbook', args, options));
}

function skipReason(): string | null {
  return spawnSync('ansible-playbook', ['--version']).error ? 'it needs ansible-playbook' : null;
}
