import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { createIdentifiers } from '../../../../src/host/system/clock-ids.ts';
import { createProcesses } from '../../../../src/host/system/linux.ts';
import { createStateStore } from '../../../../src/host/state/store.ts';
import { bringUp, lab as modelLab, twoNodes } from '../../engine/lab.ts';
import { createTestDirectory, runInProcess } from '../run-in-process.ts';

let home;
const config = () => join(home, '.ssh', 'config');

beforeEach(async () => {
  home = createTestDirectory();
  // Writes the state of a lab created on a model host to a real lab directory.
  const model = modelLab();
  await bringUp(model, twoNodes.replace('nodename: node-1,', 'nodename: node-1, vm_alias: [pg.lab],'));
  const layout = { home: join(home, 'home'), absolute: (path) => join(home, 'home', path) };
  const processes = createProcesses();
  const store = createStateStore({ layout, version: '0', identifiers: createIdentifiers(), processes });
  const read = await model.store.read();
  if (!read.ok || read.value === null) throw new Error('no document');
  const committed = await store.commit(null, { ...read.value, version: 1 });
  if (!committed.ok) throw new Error(JSON.stringify(committed.failures));
});

describe('ssh-config', () => {
  it('prints the configuration of the lab', async () => {
    const typed = await runInProcess(['ssh-config'], home);
    expect(typed).toMatchObject({ exit: 0, stderr: '' });
    expect(typed.stdout).toContain('Host node-1 pg.lab 10.10.10.11\n  HostName 127.0.0.1\n');
    const json = await runInProcess(['ssh-config', '--json'], home);
    expect(JSON.parse(json.stdout)).toMatchObject({ hosts: [{ names: ['meta', '10.10.10.10'] }, {}] });
  });

  it('installs and removes the Include line idempotently', async () => {
    mkdirSync(join(home, '.ssh'), { mode: 0o700 });
    writeFileSync(config(), 'Host *\r\n', { mode: 0o600 });
    const first = await runInProcess(['ssh-config', '--install'], home);
    expect(first.exit, first.stderr).toBe(0);
    expect(first.stdout).toContain(`next: ssh -F ${config()} meta.paddock\n`);
    const installed = readFileSync(config(), 'latin1');
    const second = await runInProcess(['ssh-config', '--install', '--json'], home);
    expect(JSON.parse(second.stdout)).toMatchObject({ outcome: 'was_there' });
    expect(Object.keys(JSON.parse(second.stdout))).toEqual(['config', 'fragment', 'outcome', 'installed', 'leftOut']);
    expect(readFileSync(config(), 'latin1')).toBe(installed);
    expect(readFileSync(join(home, 'home', 'keys', 'ssh_config'), 'utf8')).toContain('Host meta.paddock\n');
    const out = await runInProcess(['ssh-config', '--remove'], home);
    expect(out.exit).toBe(0);
    expect(readFileSync(config(), 'latin1')).toBe('Host *\r\n');
    const json = await runInProcess(['ssh-config', '--remove', '--json'], home);
    expect(JSON.parse(json.stdout)).toMatchObject({ outcome: 'was_not_there' });
  });

  it("adds an Include line if the user's line comes too late, and keeps both", async () => {
    mkdirSync(join(home, '.ssh'), { mode: 0o700 });
    const mine = `Host github.com\n  User git\nInclude "${join(home, 'home', 'keys', 'ssh_config')}"\n`;
    writeFileSync(config(), mine, { mode: 0o600 });
    const installed = await runInProcess(['ssh-config', '--install', '--json'], home);
    expect(JSON.parse(installed.stdout)).toMatchObject({ outcome: 'included' });
    expect(readFileSync(config(), 'utf8').split('\n').slice(1).join('\n')).toMatch(/^Include .*\nHost github/);
    const out = await runInProcess(['ssh-config', '--remove', '--json'], home);
    expect(JSON.parse(out.stdout)).toMatchObject({ outcome: 'excluded' });
    expect(readFileSync(config(), 'utf8')).toBe(mine);
  });

  it('prints the line on stdout if it does not edit the file', async () => {
    mkdirSync(join(home, '.ssh'));
    symlinkSync('/nowhere', config());
    const line = `Include "${join(home, 'home', 'keys', 'ssh_config')}"`;
    const typed = await runInProcess(['ssh-config', '--install'], home);
    expect(typed).toMatchObject({ exit: 4, stdout: `${line}\n` });
    expect(typed.stderr).toContain('is a symbolic link, so it was not edited');
    const json = await runInProcess(['ssh-config', '--install', '--json'], home);
    expect(JSON.parse(json.stdout)).toMatchObject({ reason: 'ssh_config_left_alone', line });
  });

  it.each([
    ['Host meta.paddock\n  HostName 203.0.113.5\n', ['meta.paddock']],
    ['host=a "META.paddock" # note\r\n  User deploy\r\n', ['meta.paddock']],
    ['Host *.paddock !meta.*\n  ProxyJump bastion\n', ['node-1.paddock']],
    ['Match originalhost a,meta.paddock\n  Port 2\n', ['meta.paddock']],
    ['Host * !a\n  User me\nHost meta.paddock\n  LocalForward 1 a:1\n# Host node-1.paddock\n', []],
  ])('leaves out the names of an included %j', async (entries, leftOut) => {
    mkdirSync(join(home, '.ssh'), { mode: 0o700 });
    writeFileSync(config(), 'Include *.conf\n', { mode: 0o600 });
    writeFileSync(join(home, '.ssh', 'a.conf'), entries);
    await runInProcess(['ssh-config', '--install'], home);
    const result = JSON.parse((await runInProcess(['ssh-config', '--install', '--json'], home)).stdout);
    const installed = ['meta.paddock', 'node-1.paddock'].filter((name) => !leftOut.includes(name));
    expect(readFileSync(result.fragment, 'utf8').match(/(?<=^Host ).*/gmu)).toEqual(installed);
    expect(result).toMatchObject({ installed, leftOut });
  });

  it('follows the entries of the specified file in an automatic update', async () => {
    await runInProcess(['ssh-config', '--install', '--config', 'mine'], home);
    const mine = readFileSync(join(home, 'mine'), 'utf8');
    const namesAfterUpdate = async (entries) => {
      writeFileSync(join(home, 'mine'), mine + entries);
      await runInProcess(['stop'], home);
      return readFileSync(join(home, 'home', 'keys', 'ssh_config'), 'utf8').match(/(?<=^Host ).*/gmu);
    };
    expect(await namesAfterUpdate('Host meta.paddock\n  HostName 203.0.113.5\n')).toEqual(['node-1.paddock']);
    expect(await namesAfterUpdate('')).toEqual(['meta.paddock', 'node-1.paddock']);
  });

  it('edits the specified file', async () => {
    const typed = await runInProcess(['ssh-config', '--install', '--config', 'mine'], home);
    expect(typed.exit, typed.stderr).toBe(0);
    expect(typed.stdout).toContain(`next: ssh -F ${join(home, 'mine')} meta.paddock\n`);
    expect(readFileSync(join(home, 'mine'), 'utf8')).toContain('Include "');
    expect(existsSync(config())).toBe(false);
  });

  it.each([[['--install', '--remove']], [['--config', 'x']]])('refuses %j', async (words) => {
    expect(await runInProcess(['ssh-config', ...words], home)).toMatchObject({ exit: 2, stdout: '' });
  });

  it('reports a missing lab but can still remove its lines', async () => {
    const nowhere = ['--home', join(home, 'other')];
    expect(await runInProcess([...nowhere, 'ssh-config'], home)).toMatchObject({ exit: 4, stdout: '' });
    expect(await runInProcess([...nowhere, 'ssh-config', '--install'], home)).toMatchObject({ exit: 4, stdout: '' });
    expect(existsSync(join(home, '.ssh'))).toBe(false);
    expect((await runInProcess([...nowhere, 'ssh-config', '--remove'], home)).exit).toBe(0);
  });
});

describe('the installed names', () => {
  const hostOf = (name) => /^hostname (.*)$/mu.exec(execFileSync('ssh', ['-TG', '-F', config(), name]).toString())[1];
  const others = ['meta', '10.10.10.10', 'node-1', 'pg.lab', '10.10.10.11'];

  it('are NODE.LAB, and OpenSSH resolves every other name and address as before', async () => {
    mkdirSync(join(home, '.paddock-labs'), { mode: 0o700 });
    renameSync(join(home, 'home'), join(home, '.paddock-labs', 'shop'));
    mkdirSync(join(home, '.ssh'), { mode: 0o700 });
    writeFileSync(config(), 'Host meta\n  User me\n', { mode: 0o600 });
    const env = { PADDOCK_HOME: join(home, '.paddock-labs', 'shop') };
    const { stdout } = await runInProcess(['ssh-config', '--install', '--json'], home, { env });
    expect(JSON.parse(stdout).installed).toEqual(['meta.shop', 'node-1.shop']);
    expect(others.map(hostOf)).toEqual(others);
    expect(['meta.shop', 'node-1.shop'].map(hostOf)).toEqual(['127.0.0.1', '127.0.0.1']);
  });

  it('replace the bare names of an earlier installation at the next update', async () => {
    await runInProcess(['ssh-config', '--install'], home);
    writeFileSync(join(home, 'home', 'keys', 'ssh_config'), (await runInProcess(['ssh-config'], home)).stdout);
    expect(hostOf('meta')).toBe('127.0.0.1');
    // Even a refused command of this kind updates the entries.
    await runInProcess(['resume', 'absent'], home);
    expect([...others, 'meta.paddock'].map(hostOf)).toEqual([...others, '127.0.0.1']);
  });
});

describe('hosts', () => {
  it('prints one line for each node', async () => {
    expect(await runInProcess(['hosts'], home)).toEqual({
      exit: 0,
      stdout: '10.10.10.10 meta\n10.10.10.11 node-1 pg.lab\n',
      stderr: '',
    });
    expect((await runInProcess(['--home', join(home, 'other'), 'hosts'], home)).exit).toBe(4);
  });
});
