import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { beforeEach, describe, expect, test } from 'vitest';
import { maxManifestBytes, manifestNames } from '../../../../src/host/files/inputs.ts';
import { createManifestFiles } from '../../../../src/host/project/manifest-files.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

let cwd = '';

beforeEach(() => {
  cwd = temporaryDirectory('paddock manifest, ü-');
});

const text = 'all: { hosts: { 10.10.10.10: } }\n';

function read(file: string | null, directory: string | null = cwd, stdin: Readable = Readable.from([])) {
  return createManifestFiles(stdin).read({ file, cwd: directory });
}

test.each([
  [null, manifestNames, false],
  ['lab.yml', ['lab.yml'], true],
])('the missing manifest %s is reported with the searched names', async (file, searchedPaths, isExplicit) => {
  expect(await read(file)).toEqual({
    ok: false,
    failures: [{ reason: 'manifest_not_found', searchedPaths, isExplicit }],
  });
});

describe('discovery', () => {
  test('uses the first file name that exists', async () => {
    for (const name of manifestNames.toReversed()) {
      writeFileSync(join(cwd, name), `# ${name}\n`);
      const found = await read(null);
      expect(found).toMatchObject({
        ok: true,
        value: { file: name, path: join(cwd, name), folder: cwd, text: `# ${name}\n` },
      });
    }
  });

  test('does not skip a directory or dangling symlink', async () => {
    writeFileSync(join(cwd, 'barn.yml'), text);
    mkdirSync(join(cwd, 'paddock.yaml'));
    expect(await read(null)).toMatchObject({
      ok: false,
      failures: [{ reason: 'manifest_not_regular', path: 'paddock.yaml', kind: 'directory' }],
    });
    symlinkSync('nowhere', join(cwd, 'paddock.yml'));
    expect(await read(null)).toMatchObject({
      ok: false,
      failures: [{ reason: 'manifest_not_regular', path: 'paddock.yml', kind: 'broken symlink' }],
    });
  });

  test('reports a deleted working directory', async () => {
    expect(await read(null, null)).toMatchObject({ ok: false, failures: [{ reason: 'working_directory_gone' }] });
    expect(await read('lab.yml', null)).toMatchObject({
      ok: false,
      failures: [{ reason: 'working_directory_gone', wanted: 'lab.yml' }],
    });
    writeFileSync(join(cwd, 'lab.yml'), text);
    expect(await read(join(cwd, 'lab.yml'), null)).toMatchObject({ ok: true });
  });
});

describe('a named file', () => {
  test('is read with its digest, relative to the working directory', async () => {
    writeFileSync(join(cwd, 'lab.yml'), text);
    const sha256 = createHash('sha256').update(text).digest('hex');
    expect(await read('lab.yml')).toEqual({
      ok: true,
      value: { file: 'lab.yml', path: join(cwd, 'lab.yml'), folder: cwd, text, sha256 },
    });
  });

  test('may be exactly 4 MiB and not a byte more', async () => {
    const path = join(cwd, 'lab.yml');
    writeFileSync(path, ' '.repeat(maxManifestBytes));
    expect(await read(path)).toMatchObject({ ok: true });
    truncateSync(path, maxManifestBytes + 1);
    expect(await read(path)).toMatchObject({
      ok: false,
      failures: [{ reason: 'manifest_too_large', bytes: maxManifestBytes + 1 }],
    });
  });

  test('is refused without blocking if it is a dangling symlink, device or pipe', async () => {
    symlinkSync('absent.yml', join(cwd, 'link.yml'));
    execFileSync('mkfifo', [join(cwd, 'pipe.yml')]);
    for (const [file, kind] of [
      ['link.yml', 'broken symlink'],
      ['pipe.yml', 'device, pipe or socket'],
      ['/dev/zero', 'device, pipe or socket'],
      ['.', 'directory'],
    ] as const) {
      expect(await read(file)).toMatchObject({ ok: false, failures: [{ reason: 'manifest_not_regular', kind }] });
    }
  });
});

describe('the encoding', () => {
  test.each([
    ['UTF-8 with a mark', Buffer.from(`\uFEFF${text}`), true],
    ['UTF-8 beyond ASCII', Buffer.from('# ü 機\n'), true],
    ['UTF-16 with a mark', Buffer.from(`\uFEFF${text}`, 'utf16le'), false],
    ['big-endian UTF-16', Buffer.from(`\uFEFF${text}`, 'utf16le').swap16(), false],
    ['invalid UTF-8', Buffer.from([0x61, 0x3a, 0x20, 0xff, 0xe9]), false],
    ['UTF-32', Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0, 0x3a, 0, 0, 0]), false],
  ])('%s', async (_name, bytes, isRead) => {
    writeFileSync(join(cwd, 'lab.yml'), bytes);
    const result = await read('lab.yml');
    if (isRead) expect(result).toMatchObject({ ok: true, value: { text: bytes.toString('utf8') } });
    else expect(result).toEqual({ ok: false, failures: [{ reason: 'manifest_not_utf8', path: 'lab.yml' }] });
  });
});

describe('stdin', () => {
  test('is read to its end', async () => {
    const stdin = Readable.from([Buffer.from('all: '), Buffer.from('{}\n')]);
    expect(await read('-', cwd, stdin)).toMatchObject({
      ok: true,
      value: { file: '<stdin>', path: null, folder: cwd, text: 'all: {}\n' },
    });
  });

  test('is refused above 4 MiB', async () => {
    const chunk = Buffer.alloc(1024 * 1024, 0x20);
    let given = 0;
    const endless = new Readable({
      read() {
        given += 1;
        this.push(chunk);
      },
    });
    expect(await read('-', cwd, endless)).toMatchObject({
      ok: false,
      failures: [{ reason: 'manifest_too_large', bytes: null }],
    });
    expect(given).toBeLessThan(16);
  });
});

describe('user data', () => {
  const at = { file: 'paddock.yml', line: 3, column: 5 };

  test('is read relative to the manifest, and every problem is reported', async () => {
    const script = '#!/bin/sh\necho \xff\r\n';
    writeFileSync(join(cwd, 'a.yml'), script, 'latin1');
    symlinkSync('a.yml', join(cwd, 'link.yml'));
    writeFileSync(join(cwd, 'plain.yml'), 'services: [web]\n');
    const mail =
      'Content-Type: multipart/mixed; boundary="x"\nMIME-Version: 1.0\n\n--x\n\n#cloud-config\n# caf\xe9\n--x--\n';
    writeFileSync(join(cwd, 'mail'), mail, 'latin1');
    writeFileSync(join(cwd, 'config'), '#cloud-config\n# caf\xe9\na: 1\n', 'latin1');
    const files = createManifestFiles(Readable.from([]));
    const good = { node: 'meta', path: 'a.yml', at };
    const bytes = Buffer.from(script, 'latin1');
    const sha256 = createHash('sha256').update(bytes).digest('hex');
    expect(await files.readUserData([good], cwd)).toEqual({ ok: true, value: new Map([['a.yml', { bytes, sha256 }]]) });
    const wrong = ['link.yml', 'absent.yml', 'plain.yml', 'mail', 'config'].map((path) => ({ node: 'meta', path, at }));
    expect(await files.readUserData([good, ...wrong], cwd)).toMatchObject({
      ok: false,
      failures: [
        { reason: 'user_data_unreadable', node: 'meta', path: 'link.yml', at },
        { reason: 'user_data_unreadable', node: 'meta', path: 'absent.yml', at },
        { reason: 'user_data_refused', node: 'meta', path: 'plain.yml', at },
        { reason: 'user_data_refused', node: 'meta', path: 'mail', at },
        { reason: 'user_data_refused', node: 'meta', path: 'config', at },
      ],
    });
  });
});
