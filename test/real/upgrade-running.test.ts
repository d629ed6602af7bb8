// A node that a release has left running, with all of that release's helper processes.
/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { releases, type Version } from '../compat/releases.ts';
import { servicePids } from '../lab/processes/lab-service.ts';
import { processesUsing } from '../lab/processes/vm-processes.ts';
import { openUpgradeLab } from '../lab/releases/upgrade-lab.ts';

const timeout = 20 * 60_000;
const versions = Object.keys(releases) as Version[];
const since = (first: Version, version: Version) => versions.indexOf(version) >= versions.indexOf(first);

function manifestOf(version: Version) {
  const share = `{ host: site, guest: /srv/site${since('0.10.0', version) ? ', watch: true' : ''} }`;
  return `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: meta, vm_ports: ['12222:22'], vm_shares: [${share}] }
`;
}

function helpersOf(version: Version) {
  if (since('0.12.0', version)) return ['service'];
  const first = { switch: '0.2.0', relay: '0.3.0', watcher: '0.10.0' } as const;
  return Object.keys(first).filter((name) => since(first[name], version));
}

test.each(versions)(
  '%s: a running node stops cleanly, and starts with its forward and its share',
  { timeout },
  async (version) => {
    const { lab, released, current, expectCleanStop } = openUpgradeLab(version, '', { isolateNetwork: true });
    const site = join(lab.folder, 'site');
    mkdirSync(site);
    writeFileSync(lab.manifest, manifestOf(version).replace('host: site', `host: ${site}`));
    await released('up');
    const helpers = () =>
      ['switch', 'relay', 'watcher', 'service'].flatMap((name) =>
        servicePids(lab, `--paddock-${name}`).map((pid) => ({ name, pid })),
      );
    await expect.poll(() => helpers().map(({ name }) => name)).toEqual(helpersOf(version));
    expect(processesUsing(lab.folder).map(({ words }) => words.join(' '))).toContainEqual(
      expect.stringContaining('virtiofsd'),
    );

    const before = [lab.vms(), helpers()];
    expect((await lab.json('status')).nodes[0].warnings.join('\n')).toContain('paddock stop');
    const login = await lab.run('exec meta -- echo works');
    expect(login.stderr).toContain('paddock stop');
    // A release with a service differs only by its build, and a command that changes the lab would replace that service.
    const hasService = since('0.12.0', version);
    expect(login.stdout).toBe(hasService ? 'works\n' : '');
    for (const command of hasService ? [] : ['up', 'restart']) {
      const { json } = await lab.runJson(command);
      expect(json, command).toMatchObject({
        reason: 'network_outdated',
        message: expect.stringContaining('paddock stop'),
      });
    }
    expect([lab.vms(), helpers()]).toEqual(before);

    await expectCleanStop('meta');
    expect(processesUsing(lab.folder).map(({ words }) => words.join(' '))).toEqual([]);

    await current('start');
    writeFileSync(join(site, 'page'), version);
    expect(await lab.guest('meta', 'cat /srv/site/page')).toBe(version);
    const [program, ...args] = [...lab.enterNetwork, 'bash', '-c', 'head -c 7 </dev/tcp/127.0.0.1/12222'];
    expect(execFileSync(program, args, { encoding: 'utf8', timeout: 60_000 })).toBe('SSH-2.0');
    expect((await lab.json('status --check')).nodes[0].warnings).toEqual([]);
  },
);
