import { expect, it } from 'vitest';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { ok } from '../../../../src/core/errors/result.ts';
import { lab, valueOf } from '../lab.ts';
import { apply, provision, statuses, withSteps } from '../provision/steps-lab.ts';

const manifest = (step, vars = '') =>
  withSteps([step], { vars }).replace('nodename: meta,', 'nodename: meta, vm_shares: [{ host: /srv, guest: /src }],');
const build = manifest('name: build, run: make');

/** While `guest.canMount` is false, the guests list no share among their mounts. */
function sharingLab(canMount) {
  const fixture = lab();
  fixture.host.files.set('/srv', 'folder');
  const guest = { canMount };
  const check = async (...args) => {
    const info = await fixture.ports.guest.check(...args);
    if (!info.ok || guest.canMount) return info;
    const { '/src': _, ...mounts } = info.value.mounts;
    return ok({ ...info.value, mounts });
  };
  return { ...fixture, guest, ports: { ...fixture.ports, guest: { ...fixture.ports.guest, check } } };
}

const failuresOf = (report) => report.failures.map(({ failure }) => failure);

it.each([
  ['up', (ports) => apply(ports, build)],
  ['reload', (ports) => apply(ports, build, { command: 'reload' })],
  ['provision', (ports) => provision(ports, build)],
])('%s fails without running a step, which stays pending until the share is mounted', async (_, run) => {
  const { ports, guest, host } = sharingLab(false);
  expect(valueOf(await apply(ports, build, { provision: false })).status).toBe('complete');
  const report = valueOf(await run(ports));
  expect(report.status).toBe('error');
  expect(failuresOf(report)).toMatchObject([{ reason: 'share_not_mounted', node: 'meta', guest: '/src' }]);
  expect([statuses(report), host.steps.runs]).toEqual([{ build: 'pending pending' }, []]);
  guest.canMount = true;
  expect(statuses(valueOf(await apply(ports, build)))).toEqual({ build: 'done done' });
});

it('guest settings and the steps of other nodes need no share', async () => {
  const text = manifest('name: build, run: make, hosts: db', 'vm_timezone: UTC');
  const report = valueOf(await apply(sharingLab(false).ports, text));
  expect(report.status).toBe('complete');
  expect(Object.values(statuses(report))).toEqual(['done done', 'done']);
});

it('a step does not start on a share whose server has exited', async () => {
  const { ports, host } = sharingLab(true);
  valueOf(await apply(ports, build, { provision: false }));
  for (const file of [...host.files.keys()].filter((each) => each.endsWith('.fs0'))) host.files.delete(file);
  const [problem] = failuresOf(valueOf(await apply(ports, build)));
  expect(describeFailure(problem)).toMatchObject({
    reason: 'share_not_mounted',
    next: [
      ['restart', 'meta'],
      ['up', 'meta'],
    ],
  });
  expect(host.steps.runs).toEqual([]);
});

it.each([
  [1, false, ['share_unprotected']],
  [124, true, []],
  [255, true, []],
])('no step starts after an upkeep with the exit status %i', async (status, isLate, warnings) => {
  const { ports, host } = sharingLab(true);
  valueOf(await apply(ports, build, { provision: false }));
  async function runUpkeep(_target, _config, _occasion, runInGuest) {
    await runInGuest('');
    return [{ kind: 'failed', path: '/etc/paddock/git' }];
  }
  const guest = { ...ports.guest, capture: async () => ok(status) };
  const report = valueOf(
    await provision({ ...ports, guest, shareWatchers: { ...ports.shareWatchers, runUpkeep } }, build),
  );
  expect(failuresOf(report)).toMatchObject([{ reason: 'share_not_protected', node: 'meta', isLate }]);
  expect(host.steps.runs.filter((run) => run.startsWith('meta'))).toEqual([]);
  expect(
    [...new Set(ports.seen.flatMap(({ warning }) => warning?.reason ?? []))].filter((each) =>
      each.startsWith('share_'),
    ),
  ).toEqual(warnings);
  expect(statuses(valueOf(await apply(ports, build)))).toEqual({ build: 'done done' });
});
