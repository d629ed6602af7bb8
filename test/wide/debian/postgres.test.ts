import { spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { debianSkipReason } from '../../lab/images/debian-image.ts';
import type { Lab } from '../../lab/open-lab.ts';
import { openExampleLab } from '../../lab/packages/example-lab.ts';
import { spawnCommand } from '../../lab/run-command.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeoutMs = 40 * 60_000;
const ports = { primary: 15432, standby: 15433 };
// The search looks for the random part alone, so it also finds a quoted or escaped password.
const secret = randomUUID();
const password = `it's a "$pass\\word" ${secret}`;
const firstNote = `first-${randomUUID()}`;

let lab: Lab;
let served: () => string[];
let output = '';

async function paddock(...args: string[]) {
  const { stdout, stderr } = await lab.check(args, { timeoutMs, env: { DB_PASSWORD: password } });
  output += stdout + stderr;
  return stdout;
}

/** Runs a command that provisions, and lists the steps that it ran as `STEP NODE`. */
async function stepsRunBy(...args: string[]) {
  const { steps } = JSON.parse(await paddock(...args, '--json')).provisioning;
  const ran: string[] = [];
  for (const step of steps) {
    for (const node of step.nodes) {
      expect(node, step.name).toMatchObject({ status: 'done' });
      if (node.ran) ran.push(`${step.name} ${node.name}`);
    }
  }
  return ran;
}

function psql(port: number, sql: string, PGPASSWORD = password) {
  const env = { ...lab.env, PGHOST: '127.0.0.1', PGPORT: String(port), PGUSER: 'app', PGPASSWORD };
  return spawnCommand([...lab.enterNetwork, 'psql', '-XAtc', sql], { cwd: lab.folder, env }).finished;
}

async function write(sql: string) {
  const { exit, stderr } = await psql(ports.primary, sql);
  expect(exit, stderr).toBe(0);
}

async function expectOnStandby(notes: string[]) {
  const read = async () => (await psql(ports.standby, 'SELECT note FROM notes ORDER BY id')).stdout.trim().split('\n');
  await expect.poll(read, { timeout: 180_000, interval: 1000 }).toEqual(notes);
}

function filesContaining(text: string) {
  const options = { input: text, encoding: 'utf8', env: { ...process.env, LC_ALL: 'C' } } as const;
  const { status, stdout, stderr } = spawnSync('grep', ['-rlF', '-D', 'skip', '-f', '-', lab.folder], options);
  expect([0, 1], stderr).toContain(status);
  return stdout.split('\n').slice(0, -1);
}

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('the PostgreSQL example', { timeout: timeoutMs }, () => {
    beforeAll(async () => {
      ({ lab, served } = await openExampleLab('postgres', ['postgresql']));
    }, timeoutMs);

    afterAll(async () => {
      await lab.close();
    });

    test('one up installs through the proxy and runs every step', async () => {
      expect(await stepsRunBy('up', '--cache')).toEqual(
        expect.arrayContaining([
          ...['install pg-1', 'install pg-2', 'configure pg-1', 'configure pg-2'],
          ...['primary pg-1', 'account pg-1', 'standby pg-2', 'streaming pg-2'],
        ]),
      );
      expect(served().filter((file) => /^postgresql-\d+_/u.test(file))).toHaveLength(2);
    });

    test('a row written from the host appears on the read-only standby', async () => {
      await write(`CREATE TABLE notes (id serial, note text); INSERT INTO notes (note) VALUES ('${firstNote}')`);
      await expectOnStandby([firstNote]);
      expect((await psql(ports.standby, 'SELECT pg_is_in_recovery()')).stdout).toBe('t\n');
    });

    test('a wrong password is refused', async () => {
      const { stderr } = await psql(ports.primary, 'SELECT 1', 'wrong');
      expect(stderr).toContain('password authentication failed');
    });

    test('a second up runs nothing', async () => {
      expect(await stepsRunBy('up')).toEqual([]);
    });

    test('a recreated standby keeps its data directory and replicates again', async () => {
      await paddock('exec', 'pg-2', '--', 'sudo', 'sh', '-c', 'echo kept >/data/postgresql/marker && sync');
      const ran = await stepsRunBy('recreate', 'pg-2', '--yes');
      expect(ran).toEqual(expect.arrayContaining(['install pg-2', 'configure pg-2', 'standby pg-2', 'streaming pg-2']));
      expect(ran.filter((step) => step.endsWith('pg-1'))).toEqual([]);
      expect(await paddock('exec', 'pg-2', '--', 'sudo', 'cat', '/data/postgresql/marker')).toBe('kept\n');
      await write("INSERT INTO notes (note) VALUES ('second')");
      await expectOnStandby([firstNote, 'second']);
    });

    // This comes before the recreate of the primary, which deletes the root disk that first received the password.
    test('neither the lab directory nor the output contains the password', async () => {
      await paddock('exec', 'pg-1', '--', 'sync');
      await paddock('exec', 'pg-2', '--', 'sync');
      await paddock('logs', 'pg-1', '--source', 'provision');
      // Finding the row on both data disks proves that the search sees what guests write.
      const disks = filesContaining(firstNote).filter((file) => file.startsWith(join(lab.home, 'disks')));
      expect(disks).toHaveLength(2);
      expect(filesContaining(secret)).toEqual([]);
      expect(output).not.toContain(secret);
    });

    test('a recreated primary keeps its rows, and the standby follows it', async () => {
      expect(await stepsRunBy('recreate', 'pg-1', '--yes')).toContain('primary pg-1');
      await write("INSERT INTO notes (note) VALUES ('third')");
      await expectOnStandby([firstNote, 'second', 'third']);
    });

    // The template is minutes old by now, so setting the clocks also times out the replication connection.
    test('from a warm cache, the primary accepts a write and the standby receives it', async () => {
      await paddock('purge', '--yes');
      const downloads = served().length;
      const { cache, provisioning } = JSON.parse(await paddock('up', '--cache', '--json'));
      expect(cache).toMatchObject({ result: 'hit' });
      for (const step of provisioning.steps)
        for (const node of step.nodes) expect(node, step.name).toMatchObject({ status: 'done', ran: false });
      await write("CREATE TABLE notes (id serial, note text); INSERT INTO notes (note) VALUES ('cached')");
      await expectOnStandby(['cached']);
      expect(served()).toHaveLength(downloads);
    });

    test('after an edit of the last step, one command rebuilds the lab from a checkpoint, and it replicates', async () => {
      writeFileSync(lab.manifest, readFileSync(lab.manifest, 'utf8').replace('grep -q', 'grep -Fq'));
      const steps = await stepsRunBy('recreate', '--cache', '--delete-persistent', '--yes');
      expect([steps.includes('streaming pg-2'), steps.includes('install pg-1')]).toEqual([true, false]);
      await write("CREATE TABLE notes (id serial, note text); INSERT INTO notes (note) VALUES ('edited')");
      await expectOnStandby(['edited']);
    });

    test('without --delete-persistent, a rebuild keeps the rows', async () => {
      const { cache } = JSON.parse(await paddock('recreate', '--cache', '--yes', '--json'));
      expect(cache).toMatchObject({ result: 'skipped', reason: 'persistent_disk' });
      await write("INSERT INTO notes (note) VALUES ('kept')");
      await expectOnStandby(['edited', 'kept']);
    });
  });
});
