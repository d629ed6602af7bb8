import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { nodeFileFormat } from '../../../../src/core/migrations/files.ts';
import { labPaths } from '../../../../src/core/state/paths.ts';
import { createLayout } from '../../../../src/host/state/layout.ts';
import { createNodeFiles } from '../../../../src/host/state/node-files.ts';
import { createPrograms } from '../../../../src/host/system/exec.ts';
import { testUuid } from '../../../fakes/model-document.ts';
import { temporaryHome } from '../../../fakes/temporary-home.ts';
import { runningStep } from '../../backends/hypervisor/fixture.ts';

function open() {
  const home = temporaryHome();
  mkdirSync(home);
  const layout = createLayout({
    env: { XDG_RUNTIME_DIR: dirname(home), HOME: '/h' },
    home,
    cwd: null,
    uid: process.getuid(),
  });
  if (!layout.ok) throw new Error('no layout');
  const files = createNodeFiles({ layout: layout.value, programs: createPrograms() });
  return { home, layout: layout.value, files, folder: join(home, 'nodes/meta-00000000') };
}

const running = (kind) => runningStep({ kind });
const writeRecord = (files, folder, text) => files.writeNodeRecord(running('write_node_record'), folder, text);
const done = { ok: true, value: undefined };

describe('the record of a node', () => {
  it('is written privately and idempotently', async () => {
    const { files, folder, home } = open();
    const before = process.umask(0);
    expect(await writeRecord(files, folder, '{"a":1}')).toEqual(done);
    process.umask(before);
    expect(await writeRecord(files, folder, '{"a":1}')).toEqual(done);
    expect(readFileSync(join(folder, 'node.json'), 'utf8')).toBe('{"a":1}');
    expect([statSync(folder).mode & 0o777, statSync(join(folder, 'node.json')).mode & 0o777]).toEqual([0o700, 0o600]);
    expect(existsSync(join(home, 'disks'))).toBe(true);
  });

  it('is recognized and kept in the format of an earlier release', async () => {
    const { files, folder } = open();
    const write = (format, name) => writeRecord(files, folder, JSON.stringify({ format, name }));
    await write(1, 'meta');
    expect(await write(nodeFileFormat.current, 'meta')).toEqual(done);
    expect(await write(nodeFileFormat.current, 'db')).toMatchObject({ failures: [{ reason: 'foreign_file' }] });
    expect(JSON.parse(readFileSync(join(folder, 'node.json'), 'utf8'))).toEqual({ format: 1, name: 'meta' });
  });

  it('is refused if it belongs to another node or is a symlink', async () => {
    const { files, folder, home } = open();
    await writeRecord(files, folder, '{"a":1}');
    expect(await writeRecord(files, folder, '{"a":2}')).toMatchObject({
      ok: false,
      failures: [{ reason: 'foreign_file' }],
    });
    symlinkSync('/tmp', join(home, 'nodes/linked'));
    expect(await writeRecord(files, join(home, 'nodes/linked'), '{}')).toMatchObject({
      ok: false,
      failures: [{ reason: 'foreign_file', kind: 'symlink' }],
    });
  });
});

describe('the host key', () => {
  it('is created once as a matching pair without a comment', async () => {
    const { files, layout } = open();
    const file = layout.absolute(labPaths.hostKey(testUuid(1)));
    const created = await files.createHostKey(running('create_host_key'), file);
    if (!created.ok) throw new Error(JSON.stringify(created.failures));
    expect(created.value).toMatch(/^ssh-ed25519 [A-Za-z0-9+/=]+$/);
    expect(execFileSync('ssh-keygen', ['-y', '-f', file], { encoding: 'utf8' }).trim()).toBe(created.value);
    expect(await files.createHostKey(running('create_host_key'), file)).toEqual(created);
    expect(await files.readHostKey(file)).toEqual({
      ok: true,
      value: { privateKey: readFileSync(file, 'utf8'), publicKey: created.value },
    });
    expect(statSync(file).mode & 0o777).toBe(0o600);
  });

  it('is deleted with its public key', async () => {
    const { files, layout } = open();
    const file = layout.absolute(labPaths.hostKey(testUuid(1)));
    await files.createHostKey(running('create_host_key'), file);
    expect(await files.removeFile(running('remove_host_key'), file)).toEqual(done);
    expect(readdirSync(dirname(file))).toEqual([]);
    expect(await files.readHostKey(file)).toMatchObject({
      ok: false,
      failures: [{ reason: 'file_error', code: 'ENOENT' }],
    });
  });
});

describe('seed volumes', () => {
  it('replace an earlier seed file but not a symlink or directory', async () => {
    const { files, folder } = open();
    await writeRecord(files, folder, '{}');
    const seed = join(folder, 'seed.img');
    await files.writeSeed(running('write_seed'), seed, Uint8Array.of(1, 2));
    expect(await files.writeSeed(running('write_seed'), seed, Uint8Array.of(3))).toEqual(done);
    expect([...readFileSync(seed)]).toEqual([3]);
    symlinkSync(seed, join(folder, 'link'));
    expect(await files.writeSeed(running('write_seed'), join(folder, 'link'), Uint8Array.of(4))).toMatchObject({
      ok: false,
      failures: [{ reason: 'foreign_file', kind: 'symlink' }],
    });
    expect([...readFileSync(seed)]).toEqual([3]);
  });

  it('recover from a temporary file left by a crash', async () => {
    const { files, folder } = open();
    await writeRecord(files, folder, '{}');
    writeFileSync(join(folder, 'seed.img.new'), 'half');
    expect(await files.writeSeed(running('write_seed'), join(folder, 'seed.img'), Uint8Array.of(4))).toEqual(done);
    expect(readdirSync(folder).sort()).toEqual(['node.json', 'seed.img']);
  });
});

describe('removal', () => {
  it.each(['remove_root_disk', 'remove_data_disk', 'remove_retained_disk'])(
    'by %s includes the file of a crash',
    async (kind) => {
      const { files, home } = open();
      const disk = join(home, 'root.qcow2');
      for (const left of [[disk, `${disk}.new`], [`${disk}.new`]]) {
        for (const file of [...left, join(home, 'another')]) writeFileSync(file, '');
        expect(await files.removeFile(running(kind), disk)).toEqual(done);
        expect(readdirSync(home)).toEqual(['another']);
      }
    },
  );

  it('of a missing file succeeds', async () => {
    const { files, folder } = open();
    expect(await files.removeFile(running('remove_seed'), join(folder, 'seed.img'))).toEqual(done);
  });

  it.each([
    ['symlink', 'ln -s "$0" "$1"'],
    ['folder', 'mkdir "$1"'],
    ['hard-linked file', 'ln "$0" "$1"'],
  ])('preserves a %s and its target', async (kind, script) => {
    const { files, home } = open();
    mkdirSync(join(home, 'nodes'), { recursive: true });
    const [path, other] = [join(home, 'nodes/root.qcow2'), join(home, 'precious')];
    writeFileSync(other, 'precious');
    execFileSync('sh', ['-c', script, other, path]);
    expect(await files.removeFile(running('remove_root_disk'), path)).toEqual({
      ok: false,
      failures: [{ reason: 'foreign_file', path, kind }],
    });
    expect([existsSync(path), readFileSync(other, 'utf8')]).toEqual([true, 'precious']);
  });

  it('of a node directory deletes the known files and the directory', async () => {
    const { files, folder } = open();
    await writeRecord(files, folder, '{}');
    for (const name of ['serial.log', 'qemu.log', 'seed.img.new']) writeFileSync(join(folder, name), 'x');
    expect(await files.removeNodeDirectory(running('remove_node_record'), folder)).toEqual(done);
    expect(existsSync(folder)).toBe(false);
    expect(await files.removeNodeDirectory(running('remove_node_record'), folder)).toEqual(done);
  });

  it.each(['notes.txt', 'root.qcow2', '.hidden'])(
    'of a node directory is blocked by %s and deletes nothing',
    async (name) => {
      const { files, folder } = open();
      await writeRecord(files, folder, '{}');
      writeFileSync(join(folder, name), 'mine');
      expect(await files.removeNodeDirectory(running('remove_node_record'), folder)).toEqual({
        ok: false,
        failures: [{ reason: 'unknown_file', folder, names: [name], stays: 'folder' }],
      });
      expect(readdirSync(folder).sort()).toEqual([name, 'node.json'].sort());
    },
  );

  it('of a node directory is blocked by a symlink with a known name', async () => {
    const { files, folder } = open();
    await writeRecord(files, folder, '{}');
    symlinkSync('/etc/hostname', join(folder, 'serial.log'));
    expect(await files.removeNodeDirectory(running('remove_node_record'), folder)).toMatchObject({
      ok: false,
      failures: [{ reason: 'foreign_file', kind: 'symlink' }],
    });
    expect(readdirSync(folder).sort()).toEqual(['node.json', 'serial.log']);
  });

  it('of sockets deletes only sockets', async () => {
    const { files, layout } = open();
    const sockets = layout.sockets(testUuid(1));
    mkdirSync(dirname(sockets.monitor), { recursive: true });
    const server = createServer().listen(sockets.monitor);
    onTestFinished(() => {
      server.close();
    });
    await new Promise((resolve) => server.once('listening', resolve));
    writeFileSync(sockets.console, 'not a socket');
    const { monitor, probe, console, lock } = sockets;
    const left = { sockets: [monitor, probe, console], lock };
    expect(await files.removeSockets(running('remove_runtime'), left)).toMatchObject({
      ok: false,
      failures: [{ reason: 'foreign_file', path: sockets.console, kind: 'file' }],
    });
    expect([existsSync(monitor), existsSync(console)]).toEqual([false, true]);
    writeFileSync(lock, '1234');
    expect(await files.removeSockets(running('remove_runtime'), { sockets: [], lock })).toEqual(done);
    expect(existsSync(lock)).toBe(false);
  });
});
