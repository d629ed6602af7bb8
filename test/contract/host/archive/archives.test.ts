import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, renameSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { beforeAll, describe, expect, test } from 'vitest';
import { archiveHead } from '../../../../src/core/archive/description.ts';
import { frozenFiles } from '../../../../src/core/copy/model.ts';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { createArchives } from '../../../../src/host/archive/archives.ts';
import { createPrograms } from '../../../../src/host/system/exec.ts';
import { system } from '../../../../src/host/system/platform.ts';
import { encodeProcessIdentity } from '../../../../src/host/system/process-identity.ts';
import { sampleFrozenLab, sampleUserData, sha256 } from '../../../fakes/frozen-lab.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { repackArchive } from '../../../lab/state/repack-archive.ts';
import { firstRows, sampleRows } from '../../../setup/tiers.ts';

const scratch = () => temporaryDirectory('paddock-archive-');
const archives = createArchives({ programs: createPrograms(), processes: system.createProcesses() });
const { signal } = new AbortController();
const source = scratch();
const archive = join(scratch(), 'lab.tar.gz');
const [rootLayer, dataLayer, vars] = [
  `frozen-${'1'.repeat(32)}.qcow2`,
  `frozen-${'2'.repeat(32)}.qcow2`,
  `frozen-${'3'.repeat(32)}.vars`,
];
let lab;
let base;

function createImage(directory, name, size, options = []) {
  rmSync(join(directory, name), { force: true });
  execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', ...options, name, size], { cwd: directory });
}

function write(file, overrides = {}) {
  const description = { ...archiveHead, writtenBy: '0.3.0', lab, omittedShares: [] };
  return archives.write(description, { file, directory: source, signal, onProgress: () => undefined, ...overrides });
}

async function read(file, accept = async () => ok(undefined)) {
  const directory = scratch();
  return { directory, ...(await archives.read({ file, directory, signal, onProgress: () => undefined }, accept)) };
}

function fileWith(bytes) {
  const file = join(scratch(), 'lab.tar.gz');
  writeFileSync(file, bytes);
  return file;
}

function patch(file, offset, bytes) {
  const contents = readFileSync(file);
  contents.set(bytes, offset);
  writeFileSync(file, contents);
}

beforeAll(async () => {
  createImage(source, 'base', '64M');
  const digest = sha256(readFileSync(join(source, 'base')));
  base = `sha256-${digest}.qcow2`;
  renameSync(join(source, 'base'), join(source, base));
  lab = sampleFrozenLab(digest);
  for (const { disk, file, sizeBytes } of lab.nodes.flatMap(({ disks }) => disks))
    createImage(source, file, String(sizeBytes), disk === null ? ['-F', 'qcow2', '-b', base] : []);
  writeFileSync(join(source, vars), randomBytes(700_001));
  writeFileSync(join(source, lab.nodes[1].userData), sampleUserData);
  expect(await write(archive)).toEqual(ok(statSync(archive).size));
});

describe('writing', () => {
  test('gives a private file that tar and sha256sum can check', () => {
    expect(statSync(archive).mode & 0o777).toBe(0o600);
    const directory = scratch();
    const names = execFileSync('tar', ['-xvzf', archive], { cwd: directory, encoding: 'utf8' });
    expect(names.trim().split('\n')).toEqual(['paddock-lab.json', ...frozenFiles(lab), 'SHA256SUMS']);
    const checked = execFileSync('sha256sum', ['-c', 'SHA256SUMS'], { cwd: directory, encoding: 'utf8' });
    expect(checked.match(/: OK$/gmu)).toHaveLength(frozenFiles(lab).length + 1);
  });

  test('reports its progress, and keeps a file that appears meanwhile', async () => {
    const directory = scratch();
    const file = join(directory, 'lab.tar.gz');
    const onProgress = ({ receivedBytes, totalBytes }) => receivedBytes === totalBytes && writeFileSync(file, 'mine');
    expect((await write(file, { onProgress })).failures).toMatchObject([{ reason: 'export_exists' }]);
    expect(readFileSync(file, 'utf8')).toBe('mine');
    expect(readdirSync(directory)).toEqual(['lab.tar.gz']);
  });

  test('leaves nothing when it is interrupted', async () => {
    const directory = scratch();
    const written = await write(join(directory, 'lab.tar.gz'), { signal: AbortSignal.abort() });
    expect(written.failures).toMatchObject([{ reason: 'interrupted' }]);
    expect(readdirSync(directory)).toEqual([]);
  });

  test('deletes the partial archive of a killed command, even if the destination exists', async () => {
    const directory = scratch();
    const self = system.createProcesses().self();
    const names = [{ ...self, startTime: '1' }, self].map((each) => `.paddock-export-${encodeProcessIdentity(each)}-0`);
    for (const name of [...names, 'lab.tar.gz']) writeFileSync(join(directory, name), '');
    const prepared = await archives.prepareDestination(join(directory, 'lab.tar.gz'));
    expect(prepared.failures).toMatchObject([{ reason: 'export_exists' }]);
    expect(readdirSync(directory)).toEqual([names[1], 'lab.tar.gz']);
  });

  test('refuses a dangling symlink and a missing directory', async () => {
    const link = join(scratch(), 'link');
    symlinkSync('absent', link);
    expect((await archives.prepareDestination(link)).failures).toMatchObject([{ reason: 'export_exists' }]);
    const missing = await archives.prepareDestination(join(scratch(), 'absent', 'lab.tar.gz'));
    expect(missing.failures).toMatchObject([{ reason: 'file_error', code: 'ENOENT' }]);
  });
});

describe('reading', () => {
  test.each(
    firstRows(1, [
      ['as it was written', () => archive],
      ['that a browser has decompressed', () => fileWith(gunzipSync(readFileSync(archive)))],
      ['that tar has packed again', () => repackArchive(archive)],
    ]),
  )('restores every file of an archive %s', async (_, file) => {
    const { directory, value } = await read(file());
    expect(value.lab).toEqual(lab);
    const digests = (folder) => readdirSync(folder).map((name) => [name, sha256(readFileSync(join(folder, name)))]);
    expect(digests(directory)).toEqual(digests(source));
  });

  test('accepts an archive in format 1', async () => {
    // Never regenerate this file: users keep such archives.
    const { value } = await read(join(import.meta.dirname, 'format-1.tar.gz'));
    expect(value.lab.nodes.map(({ applied }) => applied.spec.name)).toEqual(['meta', 'db']);
  });

  test('writes nothing if the caller refuses the description', async () => {
    const short = failure('disk_space_short', { mountPoint: '/', freeBytes: 0, neededBytes: 1 });
    const { directory, failures } = await read(archive, async () => fail(short));
    expect(failures).toEqual([short]);
    expect(readdirSync(directory)).toEqual([]);
  });

  test('gives the frozen files names that the archive did not choose', async () => {
    const { directory } = await read(archive);
    const renamed = frozenFiles((await archives.renameFiles(lab, directory)).value);
    expect(readdirSync(directory)).toEqual(renamed.toSorted());
    expect(renamed.filter((name) => frozenFiles(lab).includes(name))).toEqual([base]);
  });

  test('detects every truncation', async () => {
    const compressed = readFileSync(archive);
    for (const bytes of [compressed, gunzipSync(compressed)]) {
      for (const length of [600, 5000, bytes.length >> 1, bytes.length - 1024, bytes.length - 1]) {
        const { failures } = await read(fileWith(bytes.subarray(0, length)));
        expect(failures, `${length} of ${bytes.length} bytes`).toMatchObject([{ reason: 'archive_damaged' }]);
      }
    }
  });

  test('detects a changed bit', async () => {
    const { length } = readFileSync(archive);
    for (const offset of [length >> 2, length >> 1, length - 6]) {
      const bytes = readFileSync(archive);
      bytes[offset] ^= 1;
      expect((await read(fileWith(bytes))).failures, `at ${offset}`).toMatchObject([{ reason: 'archive_damaged' }]);
    }
  });

  test.each(
    sampleRows(3, [
      ['a changed file', dataLayer, ({ directory }) => patch(join(directory, dataLayer), 70_000, [1])],
      ['a changed description', 'paddock-lab.json', ({ description }) => (description.lab.control = 'db')],
      ['a longer file', 'bytes', ({ directory }) => writeFileSync(join(directory, vars), 'x', { flag: 'a' })],
      ['a missing file', vars, ({ directory }) => rmSync(join(directory, vars))],
      ['no checksums', 'SHA256SUMS', ({ directory }) => rmSync(join(directory, 'SHA256SUMS'))],
    ]),
  )('detects %s', async (_, named, edit) => {
    const { failures } = await read(repackArchive(archive, { edit, keepsChecksums: true }));
    expect(failures).toMatchObject([{ reason: 'archive_damaged', problem: expect.stringContaining(named) }]);
  });

  test('stops at endless data after the last file', async () => {
    const padded = Buffer.concat([readFileSync(archive), gzipSync(Buffer.alloc(8 * 2 ** 20))]);
    expect((await read(fileWith(padded))).failures).toMatchObject([{ reason: 'archive_damaged' }]);
  });

  test.each(
    sampleRows(3, [
      ['an empty file', () => fileWith('')],
      ['a manifest', () => fileWith('all:\n'.repeat(200))],
      ['a disk image', () => join(source, base)],
      ['a directory', () => source],
      ['an archive that is compressed twice', () => fileWith(gzipSync(readFileSync(archive)))],
      ['another tar file', () => repackArchive(archive, { entries: (names) => names.slice(1) })],
    ]),
  )('refuses %s', async (_, file) => {
    expect((await read(file())).failures).toMatchObject([{ reason: 'archive_refused' }]);
  });

  const image =
    (name, size, ...options) =>
    ({ directory }) =>
      createImage(directory, name, size, options);
  const backedBy = (file, format = 'qcow2') => ['-u', '-F', format, '-b', file];
  const outside = join(scratch(), 'outside');

  test.each(
    sampleRows(4, [
      ['an entry outside the directory', '../', { entries: (names) => [`--transform=s,^${vars},../&,`, ...names] }],
      ['an absolute path', outside, { entries: (names) => [`--transform=s,^${vars},${outside},`, ...names] }],
      ['a repeated entry', vars, { entries: (names) => ['--hard-dereference', ...names, vars] }],
      [
        'a symlink',
        'regular file',
        {
          edit({ directory }) {
            rmSync(join(directory, vars));
            symlinkSync(join(source, vars), join(directory, vars));
          },
        },
      ],
      ['another base image', 'digest', { edit: ({ directory }) => patch(join(directory, base), 60_000, [1]) }],
      ['a root disk on a host file', 'backing file', { edit: image(rootLayer, '1G', ...backedBy(outside)) }],
      [
        'a root disk on a host file with the name of its base',
        'backing file',
        { edit: (edited) => image(rootLayer, '1G', ...backedBy(join(source, base)))(edited) },
      ],
      [
        'a base that is opened as VMDK',
        'format',
        { edit: (edited) => image(rootLayer, '1G', ...backedBy(base, 'vmdk'))(edited) },
      ],
      ['a data disk on a host file', 'backing file', { edit: image(dataLayer, '2G', ...backedBy(outside)) }],
      ['an external data file', 'data file', { edit: image(dataLayer, '2G', '-o', `data_file=${outside}-data`) }],
      ['UEFI variables on a host file', 'backing file', { edit: image(vars, '1M', ...backedBy(outside)) }],
      ['a disk of another size', 'instead of', { edit: image(dataLayer, '3G') }],
      [
        'a raw disk',
        'qcow2',
        { edit: ({ directory }) => writeFileSync(join(directory, dataLayer), Buffer.alloc(4096)) },
      ],
      [
        'a damaged table',
        'structure',
        { edit: ({ directory }) => patch(join(directory, dataLayer), 0x30000, [0x80, 0, 0, 0, 0, 1, 0, 0]) },
      ],
      [
        'other user data',
        'user data',
        { edit: ({ directory }) => writeFileSync(join(directory, lab.nodes[1].userData), '#!/bin/sh\n') },
      ],
    ]),
  )('refuses %s, although the checksums match', async (_, named, repacking) => {
    const { failures } = await read(repackArchive(archive, repacking));
    expect(failures).toMatchObject([{ reason: 'archive_refused', problem: expect.stringContaining(named) }]);
    expect(statSync(outside, { throwIfNoEntry: false })).toBeUndefined();
  });
});
