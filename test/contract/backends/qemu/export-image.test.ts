import fs from 'node:fs/promises';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { createBackendFixture } from '../hypervisor/fixture.ts';
import { until } from '../../../lab/until.ts';
import { replaceBuiltin } from '../../../fakes/replace-builtin.ts';

const links = { refusedWith: null as string | null };

/** Simulates a file system without hard links. */
const link = (from: string, to: string) =>
  links.refusedWith === null
    ? fs.link(from, to)
    : Promise.reject(Object.assign(new Error('no links'), { code: links.refusedWith }));
replaceBuiltin([fs, { link }]);

let folder: string;
let begun: number;

beforeEach(() => {
  folder = temporaryDirectory('paddock-export-');
  links.refusedWith = null;
  begun = 0;
  mkdirSync(join(folder, 'bin'));
  mkdirSync(join(folder, 'out'));
  writeFileSync(join(folder, 'disk.qcow2'), '');
});

/** A fake qemu-img that writes to its last argument and then runs `then`. */
function install(then: string): void {
  const file = join(folder, 'bin', 'qemu-img');
  writeFileSync(file, `#!/bin/sh\nfor to; do :; done\nprintf bytes >"$to"\n${then}\n`);
  chmodSync(file, 0o755);
}

function run(signal: AbortSignal = new AbortController().signal) {
  const { hypervisor } = createBackendFixture({ searchPath: `${join(folder, 'bin')}:/usr/bin:/bin` });
  const to = join(folder, 'out', 'copy.img');
  const onBegin = (): void => void (begun += 1);
  const file = join(folder, 'disk.qcow2');
  return hypervisor.exportImage({ file, snapshot: null, format: 'raw', to, onBegin, signal });
}

const left = () => readdirSync(join(folder, 'out'));

test.each([null, 'EPERM', 'EOPNOTSUPP', 'ENOSYS'])(
  'the copy is complete and private when link returns %s',
  async (code) => {
    install('exit 0');
    links.refusedWith = code;
    expect(await run()).toEqual({ ok: true, value: undefined });
    const copy = join(folder, 'out', 'copy.img');
    expect([left(), readFileSync(copy, 'utf8'), statSync(copy).mode & 0o777]).toEqual([['copy.img'], 'bytes', 0o600]);
  },
);

test.each([null, 'EPERM'])('preserves a destination created during the export when link returns %s', async (code) => {
  install(`printf theirs >"${folder}/out/copy.img"`);
  links.refusedWith = code;
  expect(await run()).toMatchObject({ ok: false, failures: [{ reason: 'export_exists' }] });
  expect([left(), readFileSync(join(folder, 'out', 'copy.img'), 'utf8')]).toEqual([['copy.img'], 'theirs']);
});

test('reports an existing destination before announcing the copy', async () => {
  install('exit 0');
  writeFileSync(join(folder, 'out', 'copy.img'), 'theirs');
  expect(await run()).toMatchObject({ ok: false, failures: [{ reason: 'export_exists' }] });
  expect(begun).toBe(0);
  rmSync(join(folder, 'out', 'copy.img'));
  expect(await run()).toMatchObject({ ok: true });
  expect(begun).toBe(1);
});

test('a canceled export kills qemu-img and leaves no files', async () => {
  install(`echo $$ >"${folder}/new"; mv "${folder}/new" "${folder}/pid"; exec sleep 300`);
  const called = new AbortController();
  const ended = run(called.signal);
  await until('the program to be at work', () => existsSync(join(folder, 'pid')));
  expect(left()).toEqual([expect.stringMatching(/^copy\.img\.\d+\.paddock-part$/u)]);
  called.abort();
  expect(await ended).toMatchObject({ ok: false, failures: [{ reason: 'interrupted' }] });
  expect(left()).toEqual([]);
  const pid = readFileSync(join(folder, 'pid'), 'utf8').trim();
  await until('the program to be gone', () => !existsSync(`/proc/${pid}`));
});

test('a failed export leaves no files and reports the qemu-img output', async () => {
  install('echo "no space" >&2; exit 1');
  const ended = await run();
  expect(ended).toMatchObject({ ok: false, failures: [{ reason: 'command_failed' }] });
  expect(JSON.stringify(ended)).toContain('no space');
  expect(left()).toEqual([]);
});

test('removes leftovers of a killed export only for the same destination', async () => {
  install('exit 0');
  const old = new Date(Date.now() - 3_600_000);
  const parts = [
    'copy.img.4194305.paddock-part',
    `copy.img.${process.ppid}.paddock-part`,
    'other.img.4194305.paddock-part',
  ];
  for (const name of parts) {
    writeFileSync(join(folder, 'out', name), 'half');
    utimesSync(join(folder, 'out', name), old, old);
  }
  expect(await run()).toMatchObject({ ok: true });
  expect(left().sort()).toEqual(['copy.img', ...parts.slice(1)].sort());
});
