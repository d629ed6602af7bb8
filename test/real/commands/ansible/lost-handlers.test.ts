// A playbook fails on a mini guest after it has notified a handler.
/** @module-tag network-namespace */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { ansibleEnvironment, ansibleVersions, writeProject } from '../../../lab/provision/ansible-project.ts';
import { program } from '../../../lab/checkout.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { spawnCommand } from '../../../lab/run-command.ts';

const lab = openLab({ manifest: '', isolateNetwork: true }).with({ timeoutMs: 400_000 });
const lost = [{ host: 'web', node: 'web', handler: 'Reload' }];
const hasReloaded = async () => (await lab.output('exec web -- ls')).includes('reloaded');

/** The guest has no Python, so a command stands in for `copy`. */
function write(last) {
  const configure = {
    raw: '[ -e config ] || { touch config; echo new; }',
    ...{ register: 'config', changed_when: "'new' in config.stdout", notify: 'Reload' },
  };
  const handlers = [{ name: 'Reload', raw: 'touch reloaded' }];
  writeProject(lab.folder, { 'site.yml': [{ hosts: 'web', gather_facts: false, tasks: [configure, last], handlers }] });
}
const check = (that) => ({ name: 'Check', assert: { that } });

beforeAll(async () => {
  const web = { vm_address: '10.10.10.10', vm_image: 'local-mini', vm_cpu: 1, vm_mem: 256, vm_disks: [] };
  const vars = { vm_provision: [{ name: 'site', playbook: 'site.yml', manual: true }] };
  writeProject(lab.folder, { 'paddock.yml': { all: { vars, hosts: { web } } } });
  write(check(false));
  await lab.check('up');
  await lab.check('snapshot save before');
});
beforeEach(async () => {
  write(check(false));
  await lab.check('snapshot restore before --yes');
});
afterAll(() => lab.close());

describe.each(ansibleVersions)('with the %s Ansible', (version) => {
  const env = ansibleEnvironment(version);
  const play = (exit, args = '') =>
    lab.run(`ansible-playbook site.yml ${args}`.trim(), { env }).then((result) => {
      expect(result.exit, result.stderr).toBe(exit);
      return result.stderr;
    });

  test('the handler is named, a green run warns once, and a restore gives a true result', async () => {
    expect(await play(2)).toMatch(/"Reload" on web/u);
    write(check(true));
    expect(await play(0)).toMatch(/may differ[^]*"Reload"\s+on\s+web/u);
    expect(await play(0)).not.toContain('Reload');
    expect(await hasReloaded()).toBe(false);
    await lab.check('snapshot restore before --yes');
    expect(await play(0)).not.toContain('Reload');
    expect(await hasReloaded()).toBe(true);
  });

  test('--force-handlers from the start loses nothing', async () => {
    expect(await play(2, '--force-handlers')).not.toContain('Reload');
    expect(await hasReloaded()).toBe(true);
  });

  test.each(['ansible-playbook site.yml', '--json ansible-playbook site.yml', 'provision --step site'])(
    'Ctrl-C in %s loses the handler',
    async (line) => {
      write({ raw: 'touch waiting; sleep 600' });
      const words = [...lab.enterNetwork, process.execPath, program, ...line.split(' ')];
      const command = spawnCommand(words, { cwd: lab.folder, env: { ...lab.env, ...env }, timeoutMs: 400_000 });
      await expect.poll(() => lab.output('exec web -- ls'), { timeout: 180_000, interval: 500 }).toContain('waiting');
      command.child.kill('SIGINT');
      expect((await command.finished).exit).not.toBe(0);
      write(check(true));
      const { provisioning } = await lab.json('provision --step site', { env });
      expect(provisioning.steps[0].playbook.lostHandlers).toEqual(lost);
    },
  );
});
