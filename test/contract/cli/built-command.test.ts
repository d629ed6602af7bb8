import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { emptyRecord, encodeRecord } from '../../../src/core/changes/record.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { buildCommand } from '../../lab/build-command.ts';
import { changeLines } from '../../lab/guest/changes.ts';
import { releaseTest, sampleRows } from '../../setup/tiers.ts';

const root = join(import.meta.dirname, '../../..');
const program = join(root, 'dist', 'paddock.cjs');
const directory = temporaryDirectory('paddock-built-');

function shell(line: string) {
  const env = { ...process.env, P: program, PADDOCK_HOME: join(directory, 'home') };
  const { status, stdout, stderr } = spawnSync('bash', ['-c', line], { cwd: directory, env, encoding: 'utf8' });
  return { status, stdout, stderr };
}

beforeAll(() => {
  buildCommand();
  writeFileSync(
    join(directory, 'paddock.yml'),
    'all: { hosts: { 10.10.10.10: { nodename: meta, vm_image: local-mini } } }\n',
  );
});

describe('the built command', () => {
  it('consists of a small launcher, the program, its code cache and lazy chunks', () => {
    const files = [
      'THIRD-PARTY-NOTICES.txt',
      'ascii.mjs',
      'git-remote-paddock.cjs',
      'http.mjs',
      'library.cjs',
      'library.d.cts',
      'paddock-inventory.cjs',
      'paddock.cjs',
      'program.cache',
      'program.cjs',
      'remote-worker.cjs',
      'service.cjs',
      'tui.mjs',
      'watcher.cjs',
      'worker.cjs',
    ];
    expect(readdirSync(join(root, 'dist')).toSorted()).toEqual(files);
    expect(statSync(program).size).toBeLessThan(10_000);
  });

  it('handles --version with and without other arguments', () => {
    expect(shell('node $P --version').stdout).toMatch(/^\d+\.\d+\.\d+\n$/);
    expect(JSON.parse(shell('node $P --json --version').stdout)).toHaveProperty('version');
  });

  it.runIf(process.platform === 'linux')('opens the live view on a capable terminal', () => {
    const line = 'stty rows 24 cols 100; exec node $P stop meta';
    const { status, stdout } = shell(`CI= TERM=xterm script -qec '${line}' /dev/null </dev/null`);
    expect([status, stdout]).toEqual([2, expect.stringContaining('unknown node "meta"')]);
  });

  it.each(
    sampleRows(3, [
      'node $P help | head -1',
      'node $P plan --json | head -1',
      'node $P --version | true',
      'node $P help >&-',
      'node $P plan --nope 2>&-',
      'node $P help > /dev/full',
      'node $P --version > /dev/full',
    ]),
  )('leaves no stack trace: %s', (line) => {
    expect(shell(line).stderr).not.toMatch(/^\s+at |node:internal|Error:/m);
  });

  it.each(
    sampleRows(3, [
      'status',
      'plan',
      'up',
      'start',
      'stop',
      'destroy --yes',
      'purge --yes',
      'logs meta',
      'ssh meta',
      'exec meta -- true',
      'image list',
    ]),
  )('reports a lab path that is a file: %s', (command) => {
    writeFileSync(join(directory, 'file'), '');
    const { stdout, stderr } = shell(`node $P --home file ${command}`);
    expect({ stdout, stderr }).toEqual({
      stdout: '',
      stderr: `error: ${join(directory, 'file')}: is not a directory, so it cannot be the lab directory. Choose a directory that you own with --home or PADDOCK_HOME\n`,
    });
  });

  releaseTest('reports changed permissions of a noisy file and in a folded directory', () => {
    const records = join(directory, 'recorded', 'paddock-changes');
    mkdirSync(records, { recursive: true, mode: 0o700 });
    const paths = ['/etc/shadow-', ...Array.from({ length: 13 }, (_, index) => `/opt/a/${index}`)];
    for (const [name, mode] of Object.entries({ a: '-rw-------', b: '-rw-rw-rw-' })) {
      const files = new Map(paths.map((path) => [path, `0f|${mode} 0:0 4|1.5|1.5|`]));
      writeFileSync(join(records, `${name}@meta`), [...encodeRecord({ ...emptyRecord('id'), files })].join(''));
    }
    const { status, stdout } = shell('node $P --home recorded changes --since a --until b --exit-code --json');
    expect(status).toBe(10);
    expect(changeLines(JSON.parse(stdout).nodes[0])).toEqual([
      'files modified /etc/shadow-: mode 0600 → 0666',
      'files modified /opt/a/: 13 modified, 13 with changed or special permissions',
    ]);
  });

  it('plans without loading child_process, dgram, readline or tls', () => {
    const spy = join(directory, 'spy.cjs');
    writeFileSync(spy, "process.on('exit', () => process.stderr.write(process.moduleLoadList.join('\\n')));");
    const { status, stderr } = shell(`node -r ${spy} $P plan`);
    expect(status).toBe(0);
    expect(stderr).toContain('NativeModule fs');
    expect(stderr).not.toMatch(/^NativeModule (child_process|dgram|readline|tls)$/m);
  });
});
