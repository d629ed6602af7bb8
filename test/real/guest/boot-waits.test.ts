import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { until } from '../../lab/until.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeout = 10 * 60_000;
/** The mini guest has no cloud-init, so this step leaves the file of an unfinished run. */
const begin = { name: 'begin', sudo: true, run: 'touch /run/cloud-init/status.json' };

function manifestOf(added: object): string {
  const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: '256MiB', vm_disk: '1GiB', vm_disks: [], ...added };
  return JSON.stringify({ all: { vars, hosts: { '10.10.10.10': { nodename: 'meta' } } } });
}

withRealQemu(() => {
  let lab: Lab;
  beforeAll(() => {
    lab = openLab({ manifest: manifestOf({ vm_provision: [begin] }), isolateNetwork: true }).with({
      timeoutMs: timeout,
    });
  }, timeout);
  afterAll(() => lab.close());

  /** Advances the command's clock by an hour once it waits for cloud-init. */
  async function expire(...args: string[]) {
    const preload = join(lab.folder, 'skip-hour.cjs');
    writeFileSync(
      preload,
      "const now = performance.now.bind(performance); process.on('SIGUSR2', () => { performance.now = () => now() + 3_600_000; });",
    );
    const command = lab.start([...args, '--json'], {
      env: { NODE_OPTIONS: `--require ${preload}` },
    });
    const isWaiting = () => command.stderr().includes('cloud-init') || command.child.exitCode !== null;
    await until('the wait for cloud-init', isWaiting, timeout);
    command.child.kill('SIGUSR2');
    const { exit, stdout, stderr } = await command.finished;
    expect(exit, stdout + stderr).toBe(1);
    expect(stdout).toContain('cloud_init_unfinished');
    return JSON.parse(stdout);
  }

  test('no template is saved while cloud-init runs', { timeout }, async () => {
    expect((await expire('up', '--cache')).cache).toMatchObject({ saved: null });
  });

  test('an up with nothing to do does not wait for cloud-init', { timeout }, async () => {
    expect((await lab.json('up')).nodes).toMatchObject([{ action: 'none' }]);
  });

  test('a step stays pending until cloud-init has finished', { timeout }, async () => {
    writeFileSync(lab.manifest, manifestOf({ vm_provision: [begin, { name: 'next', run: 'echo ran >>log' }] }));
    expect((await expire('up')).provisioning.steps.at(-1).nodes).toMatchObject([{ status: 'pending', ran: false }]);
    await lab.check('exec meta -- sudo touch /run/cloud-init/result.json');
    await lab.check('up');
    expect(await lab.output('exec meta -- cat log')).toBe('ran\n');
  });

  test('vm_boot_timeout limits a restart, and up continues with a longer limit', { timeout }, async () => {
    writeFileSync(lab.manifest, manifestOf({ vm_boot_timeout: '1s' }));
    await lab.check('up');
    const failed = await lab.output('restart --json', { exit: 1 });
    expect(failed).toContain('guest_not_ready');
    expect(failed).toContain('vm_boot_timeout');
    writeFileSync(lab.manifest, manifestOf({ vm_boot_timeout: '10 min' }));
    expect((await lab.json('up')).nodes).toMatchObject([{ outcome: 'unchanged', ready: true }]);
  });

  test("doctor --boot uses the project's vm_boot_timeout", { timeout }, async () => {
    writeFileSync(lab.manifest, manifestOf({ vm_boot_timeout: '1s' }));
    const { steps } = await lab.json('doctor --boot', { exit: 1 });
    expect(steps.find(({ name }) => name === 'boot').problems[0]).toMatchObject({ reason: 'guest_not_ready' });
  });
});
