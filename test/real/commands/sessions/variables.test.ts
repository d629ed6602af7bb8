// The variables and the stored scripts of `exec` and `ssh`.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { attempt } from '../../../../src/core/base/primitives.ts';
import { inBothModes } from '../../../lab/jobs/compare.ts';
import { inNode, waiting, withPipes } from '../../../lab/jobs/session.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { twoNodes } from '../../../lab/two-nodes.ts';

const lab = openLab({ manifest: twoNodes });
const value = `'"$(id)" \\\né`;

beforeAll(() => lab.check('up'));
afterAll(() => lab.close());

inBothModes(
  () => lab,
  () => {
    test('variables reach a command, a shell and several nodes', async () => {
      const file = join(lab.folder, '.env');
      writeFileSync(file, 'A=file\r\nexport B="b b"\r\n');
      const options = ['-e', `A=${value}`, '--dotenv', file, '-e', 'C'];
      const run = (words, how = {}) => lab.output(words, { env: { C: 'c' }, ...how });
      const expected = `${value}|b b|c`;
      const script = 'printf %s "$A|$B|$C"';
      expect(await run(['exec', ...options, '--', 'sh', '-c', `${script}; cat`], { stdin: '!' })).toBe(`${expected}!`);
      expect(await run(['ssh', 'meta', ...options, script])).toBe(expected);
      expect(await run(['ssh', ...options], { stdin: script })).toContain(expected);
      const all = JSON.parse(await run(['exec', '--json', '--all', ...options, '--', 'sh', '-c', script]));
      expect(JSON.stringify(all).split(JSON.stringify(expected))).toHaveLength(3);
    });

    test.each(['exec', 'ssh'])('no process list shows a value of %s, and signals arrive', async (command) => {
      const line = `exec paddock ${command} -e A=hidden-$((6 * 7)) -- bash -c "$script"`;
      const session = withPipes(inNode(lab), { line, script: `trap 'echo $A; exit 7' TERM; ${waiting}` });
      await session.ready();
      const onHost = readdirSync('/proc').map((pid) => attempt(() => readFileSync(`/proc/${pid}/cmdline`, 'utf8')));
      expect(onHost.filter((each) => each?.includes(`hidden-${6 * 7}`))).toEqual([]);
      const search = 'grep -rls "hidden-4[2]" /proc/[0-9]*/cmdline /dev/shm /tmp /run /var/log; true';
      expect(await lab.guest('meta', search, { sudo: true })).toBe('');
      session.signal('SIGTERM');
      expect(await session.result()).toBe(`ready\nhidden-${6 * 7}\n[status 7]`);
    });

    test("a command beyond the SSH server's limit gets its signal", async () => {
      const script = `trap 'echo got; exit 7' INT; ${waiting} # ${'x'.repeat(20_000)}`;
      const session = withPipes(inNode(lab), { script });
      await session.ready();
      session.signal('SIGINT');
      expect(await session.result()).toBe('ready\ngot\n[status 7]');
    });
  },
);

test('a command runs once after the restore of memory that has no scripts', async () => {
  await lab.guest('meta', 'rm -r /dev/shm/*');
  await lab.check('snapshot save empty');
  await lab.check('exec -- true');
  await lab.check('snapshot restore empty --yes');
  expect(await lab.guest('meta', 'cat >>once; cat once', { stdin: 'input' })).toBe('input');
});

test('commands run with a read-only disk, and with a full /dev/shm', async () => {
  const asRoot = (script) => lab.guest('meta', script, { sudo: true, errexit: true });
  const echo = (options = '') => lab.run(`exec ${options}-- cat`, { stdin: 'input' });
  await asRoot('echo u >/proc/sysrq-trigger; while touch /tmp/a 2>/dev/null; do sleep 0.1; done; rm -r /dev/shm/*');
  expect(await echo()).toMatchObject({ exit: 0, stdout: 'input' });
  expect(await echo('-e A=1 ')).toMatchObject({ exit: 0, stdout: 'input' });
  await asRoot('rm -r /dev/shm/*; mount -o remount,size=4k /dev/shm; echo >/dev/shm/full');
  expect(await echo()).toMatchObject({ exit: 0, stdout: 'input', stderr: '' });
  const refused = await lab.run('exec --json -e A=1 -- true');
  expect([refused.exit, refused.stdout]).toEqual([255, expect.stringContaining('session_not_stored')]);
});
