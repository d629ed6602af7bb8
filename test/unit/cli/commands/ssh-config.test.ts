import { execFileSync } from 'node:child_process';
import { appendFileSync, existsSync, mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { configuredNames } from '../../../../src/core/guest/ssh.ts';
import { createIdentifiers } from '../../../../src/host/system/clock-ids.ts';
import { createProcesses } from '../../../../src/host/system/linux.ts';
import { createStateStore } from '../../../../src/host/state/store.ts';
import { bringUp, lab as modelLab, twoNodes } from '../../engine/lab.ts';
import { createTestDirectory, runInProcess } from '../run-in-process.ts';

let home: string;
const config = () => join(home, '.ssh', 'config');

beforeEach(async () => {
  home = createTestDirectory();
  // Writes the state of a lab created on a model host to a real lab directory.
  const model = modelLab();
  await bringUp(model, twoNodes.replace('nodename: node-1,', 'nodename: node-1, vm_alias: [pg.lab],'));
  const layout = { home: join(home, 'home'), absolute: (path: string) => join(home, 'home', path) };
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

  it('warns about the names of converted servers, and installs them', async () => {
    const install = async () => JSON.parse((await runInProcess(['ssh-config', '--install', '--json'], home)).stdout);
    writeFileSync(join(home, 'paddock.yml'), twoNodes);
    expect((await install()).warnings ?? []).toEqual([]);
    const server = 'pg.lab: { vm_address: 10.10.10.11, nodename: node-1, vm_alias: [pg.lab] }';
    writeFileSync(join(home, 'paddock.yml'), `all: { hosts: { 10.10.10.10: { nodename: meta }, ${server} } }`);
    expect((await install()).warnings).toEqual([
      expect.stringMatching(/\(pg\.lab\).*paddock --home \S+ ssh-config --remove$/u),
    ]);
    expect(readFileSync(join(home, 'home', 'keys', 'ssh_config'), 'utf8')).toContain('Host node-1 pg.lab ');
  });

  it('installs and removes the Include line idempotently', async () => {
    mkdirSync(join(home, '.ssh'), { mode: 0o700 });
    writeFileSync(config(), 'Host *\r\n', { mode: 0o600 });
    const first = await runInProcess(['ssh-config', '--install'], home);
    expect(first.exit, first.stderr).toBe(0);
    expect(first.stdout).toContain(`next: ssh -F ${config()} meta\n`);
    const installed = readFileSync(config(), 'latin1');
    const second = await runInProcess(['ssh-config', '--install', '--json'], home);
    expect(JSON.parse(second.stdout)).toMatchObject({ outcome: 'was_there' });
    expect(readFileSync(config(), 'latin1')).toBe(installed);
    expect(readFileSync(join(home, 'home', 'keys', 'ssh_config'), 'utf8')).toContain('Host meta 10.10.10.10\n');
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

  it('edits the specified file', async () => {
    const typed = await runInProcess(['ssh-config', '--install', '--config', 'mine'], home);
    expect(typed.exit, typed.stderr).toBe(0);
    expect(typed.stdout).toContain(`next: ssh -F ${join(home, 'mine')} meta\n`);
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

describe("the names of the user's own hosts", () => {
  const write = (file, text) => {
    mkdirSync(dirname(join(home, file)), { recursive: true, mode: 0o700 });
    writeFileSync(join(home, file), text, { mode: 0o600 });
  };
  const install = async (...words) =>
    JSON.parse((await runInProcess(['ssh-config', '--install', '--json', ...words], home)).stdout);
  const fragment = (lab = 'home') => readFileSync(join(home, lab, 'keys', 'ssh_config'), 'utf8');
  // Even a refused command of this kind updates the entries.
  const refresh = () => runInProcess(['resume', 'absent'], home);
  const all = ['meta', '10.10.10.10', 'node-1', 'pg.lab', '10.10.10.11'];

  it.each([
    ['Host meta\n  HostName server.example\n', ['meta']],
    ['host="other" "meta" # pg.lab\r\n\thostname=server.example\r\n', ['meta']],
    ['Host meta 10.10.10.10\n  HostName %h\n', ['meta', '10.10.10.10']],
    ['Host node-? m* !meta\n  HostName %h.example\n', ['node-1']],
    ['Match originalhost pg.lab,other user me\n  HostName server.example\n', ['pg.lab']],
    ['Host meta\n  User me\n  # HostName old\nHost other\n  HostName meta\n', []],
    ['Host *\n  HostName %h\nHost 10.*\n  HostName %h\n', []],
    ['HostName %h.example\nMatch all\n  HostName %h.example\n', []],
    ['Include conf.d/*.conf\n', ['meta', 'pg.lab']],
    ['Include conf.d/[a-c].conf\n', ['meta', 'pg.lab']],
    ['Include conf.d/[!a].conf conf.d/{a,b}.conf conf.d\n', []],
    ['Host met[a] (meta|x) {meta,x}\n  HostName server.example\n', []],
    ['Host other\n  Include conf.d/*.conf\n', []],
    ['Host node-1\n  Include ~/body config\n', ['node-1']],
  ])('%j keeps %j', async (text, leftOut) => {
    write('.ssh/config', text);
    write('.ssh/conf.d/a.conf', 'Include "~/more hosts"\nHost meta\n  HostName server.example\n');
    write('more hosts', 'Host pg.lab\n  HostName server.example\n');
    write('body', 'HostName server.example\n');
    const installed = all.filter((name) => !leftOut.includes(name));
    await install();
    expect(configuredNames(fragment())).toEqual(installed);
    expect(await install()).toMatchObject({ installed, leftOut });
  });

  it('keep their meaning for OpenSSH, while NODE.LAB reaches the node', async () => {
    mkdirSync(join(home, '.paddock-labs'), { mode: 0o700 });
    renameSync(join(home, 'home'), join(home, '.paddock-labs', 'shop'));
    write('.ssh/config', 'Host meta*\n  HostName server.example\n');
    const env = { PADDOCK_HOME: join(home, '.paddock-labs', 'shop') };
    const { stdout } = await runInProcess(['ssh-config', '--install'], home, { env });
    const hostOf = (name) => /^hostname (.*)$/mu.exec(execFileSync('ssh', ['-TG', '-F', config(), name]).toString())[1];
    expect(['meta', 'meta.shop', 'node-1'].map(hostOf)).toEqual(['server.example', '127.0.0.1', '127.0.0.1']);
    expect(stdout).toMatch(/^installed: 10\.10\.10\.10, meta\.shop, node-1,.*\nleft out.*: meta\n/mu);
    expect(stdout).toMatch(/^next: ssh .* meta\.shop$/mu);
  });

  it.each(['.ssh/config', 'my config'])('in %s stay out when the entries are updated', async (file) => {
    write(file, 'Host meta\n  HostName server.example\n');
    await install('--config', file);
    appendFileSync(join(home, file), 'Host node-1\n  HostName server.example\n');
    await refresh();
    expect(configuredNames(fragment())).toEqual(['10.10.10.10', 'pg.lab', '10.10.10.11']);
  });

  it('count if a wildcard will include the entries once they are written', async () => {
    write('.ssh/config', 'Include ~/ho*/keys/ssh_config\nHost meta\n  HostName server.example\n');
    expect(await install('--config', 'mine')).toMatchObject({ installed: all.slice(1) });
  });

  it('count in the default file only if that includes the lab', async () => {
    write('.ssh/config', 'Host meta\n  HostName server.example\n');
    expect(await install('--config', 'mine')).toMatchObject({ installed: all });
    write('.ssh/config', `Include ${join(home, 'mine')}\nHost meta\n  HostName server.example\n`);
    await refresh();
    expect(configuredNames(fragment())).toEqual(all.slice(1));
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
