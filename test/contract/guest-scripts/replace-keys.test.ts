import { execFileSync, spawnSync } from 'node:child_process';
import { chownSync, mkdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import { cloudInitFiles } from '../../../src/core/guest/cloud-init.ts';
import { guestScripts } from '../../../src/core/guest/scripts.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { readScripts } from './guest-root.ts';

const login = 'ssh-ed25519 AAAANEW';
const hostKey = { privateKey: 'new\nprivate key\n', publicKey: 'ssh-ed25519 AAAAHOST' };
const revokedKeys = ['ssh-ed25519 AAAAOLD+/1', 'ssh-ed25519 AAAAOLDER'];
const kept = 'ssh-ed25519 AAAAMINE * me@laptop\n';
const ids = `${process.getuid()}:${process.getgid()}`;
let root = '';
let output = '';
const write = (path: string, text: string, mode = 0o600) => writeFileSync(join(root, path), text, { mode });
const read = (path: string) => readFileSync(join(root, path), 'utf8');

beforeEach(() => {
  root = temporaryDirectory('paddock-keys-');
  for (const directory of ['etc/ssh', 'home/.ssh', 'root/.ssh', 'srv/my app/.ssh'])
    mkdirSync(join(root, directory), { recursive: true });
  const accounts = [`root:x:0:0::${root}/root`, `dba:x:${ids}::${root}/home`, `app:x:1500:1500::${root}/srv/my app`];
  writeFileSync(join(root, 'etc/passwd'), accounts.map((account) => `${account}:/bin/sh\n`).join(''));
  writeFileSync(join(root, 'etc/ssh/ssh_host_ed25519_key'), 'old\n', { mode: 0o600 });
  writeFileSync(join(root, 'etc/ssh/ssh_host_ed25519_key.pub'), 'ssh-ed25519 AAAASOURCE root@meta\n');
  writeFileSync(join(root, 'home/.ssh/authorized_keys'), `${revokedKeys[0]}\r\n${kept}no-pty ${revokedKeys[1]} note`);
});

/** The guest's files are below `root`, and it has no SSH server to restart. */
function run(script: string, input = '') {
  const moved = script.replaceAll(/(?<=[ =<])\/(?=etc\/|run\/|usr\/lib)/gu, `${root}/`);
  const ran = spawnSync('sh', ['-c', moved.replaceAll(' 0:0', ` ${ids}`)], { input, encoding: 'utf8' });
  output = ran.stdout;
  return ran.status;
}

function inSetup(programs = '') {
  const functions = readScripts('wait', ...guestScripts.disown, 'system-identity', 'set-up-keys');
  const host = `host ${Buffer.from(hostKey.privateKey).toString('base64')} ${hostKey.publicKey}`;
  const input = [`login ${login}`, host, ...revokedKeys.map((key) => `revoked ${key}`), ''].join('\n');
  return run(`set -u\n${functions}\n${programs}\nreplace_keys dba`, input);
}

function atBoot() {
  const files = cloudInitFiles({
    ...{ uuid: 'id', hostname: 'meta', managementMac: 'a', privateNetwork: { mac: 'b', address: 'c' } },
    ...{ login: { user: 'dba', uid: null, publicKey: login }, hostKey, revokedKeys, userData: null },
    disownScript: `${readScripts(...guestScripts.disown)}\ndisown_at_boot() { :; }`,
  });
  const hook = Buffer.from(files.find(({ name }) => name === 'vendor-data').bytes).toString();
  const keysPart = hook.slice(hook.indexOf('\n(\n'), hook.indexOf('\n)\n', hook.indexOf('\ndisown_at_boot id')) + 3);
  return run(`set -e\n${keysPart}`);
}

const ways = [
  ['in setup', inSetup],
  ['at boot', atBoot],
] as const;

describe.skipIf(process.platform !== 'linux')("a copy's keys", () => {
  test.each(ways)("are replaced %s, and the user's keys stay", (_name, replace) => {
    for (let round = 0; round < 2; round += 1) {
      expect(replace()).toBe(0);
      expect(read('home/.ssh/authorized_keys')).toBe(`${login}\r\n${kept}no-pty ${login} note\n`);
      expect(read('etc/ssh/ssh_host_ed25519_key')).toBe(hostKey.privateKey);
      expect(read('etc/ssh/ssh_host_ed25519_key.pub')).toBe(`${hostKey.publicKey}\n`);
      expect(statSync(join(root, 'etc/ssh/ssh_host_ed25519_key')).mode & 0o777).toBe(0o600);
    }
  });

  test.each(ways)('are replaced %s in every account, with their options, in the same file', (_name, replace) => {
    const restricted = (key: string) => `command="echo $HOME * \\n",no-pty\t${key} for backups\n`;
    const lookalike = `${revokedKeys[1]}X\n`;
    write('root/.ssh/authorized_keys', `${kept}${restricted(revokedKeys[0])}${lookalike}`, 0o640);
    write('srv/my app/.ssh/authorized_keys2', `${revokedKeys[0]}\n${revokedKeys[1]}\n`);
    write('srv/my app/.ssh/authorized_keys', kept);
    const { ino, mode } = statSync(join(root, 'root/.ssh/authorized_keys'));
    expect(replace()).toBe(0);
    expect(read('root/.ssh/authorized_keys')).toBe(`${kept}${restricted(login)}${lookalike}`);
    expect(statSync(join(root, 'root/.ssh/authorized_keys'))).toMatchObject({ ino, mode });
    expect(read('srv/my app/.ssh/authorized_keys2')).toBe(`${login}\n`);
    expect(read('srv/my app/.ssh/authorized_keys')).toBe(kept);
  });

  test.each(ways)('reach a login user who has no earlier key %s', (_name, replace) => {
    write('home/.ssh/authorized_keys', kept);
    expect(replace()).toBe(0);
    expect(read('home/.ssh/authorized_keys')).toBe(`${login}\n${kept}`);
  });

  test.each(['file', 'directory'])("are not written through a link to another account's %s", (kind) => {
    mkdirSync(join(root, 'other'));
    write('other/authorized_keys', `${revokedKeys[0]}\n`);
    const link = kind === 'file' ? '/authorized_keys' : '';
    rmSync(join(root, `srv/my app/.ssh${link}`), { recursive: true, force: true });
    symlinkSync(join(root, `other${link}`), join(root, `srv/my app/.ssh${link}`));
    expect(inSetup()).toBe(0);
    expect(read('other/authorized_keys')).toBe(`${revokedKeys[0]}\n`);
    expect(output).toContain(`warning control ${root}/srv/my app/.ssh/authorized_keys `);
  });

  test("are written through a link to the account's own file", { tags: ['root'] }, () => {
    write('own', `${revokedKeys[0]}\n`);
    chownSync(join(root, 'own'), 1500, 1500);
    symlinkSync(join(root, 'own'), join(root, 'srv/my app/.ssh/authorized_keys'));
    expect(inSetup()).toBe(0);
    expect([read('own'), statSync(join(root, 'own')).uid, output]).toEqual([`${login}\n`, 1500, '']);
  });

  test('are not reported as replaced if the file of another account cannot be written', () => {
    write('root/.ssh/authorized_keys', `${revokedKeys[0]}\n`);
    expect(inSetup('printf() { case $1$2 in %sssh-ed25519*NEW?) return 1 ;; esac; command printf "$@"; }')).toBe(1);
    expect(output).toContain(`warning control ${root}/root/.ssh/authorized_keys `);
  });

  test.each([
    ['ssh.socket', 'systemctl try-restart ssh.service'],
    ['sshd.socket', 'systemctl try-restart sshd.service'],
    ['ssh.service', 'kill -HUP 4242'],
  ])('reach a server that runs as %s with `%s`', (activeUnit, expected) => {
    for (const directory of ['usr/lib/openssh', 'run/systemd/system'])
      mkdirSync(join(root, directory), { recursive: true });
    writeFileSync(join(root, 'usr/lib/openssh/sshd-session'), '');
    writeFileSync(join(root, 'run/sshd.pid'), '4242\n');
    const programs = `
      systemctl() { if [ "$2" = is-active ]; then [ "$3" = ${activeUnit} ]; else echo "systemctl $*" >> /run/calls; fi; }
      kill() { echo "kill $*" >> /run/calls; echo 4242 > /run/sshd.pid; }`;
    expect(inSetup(programs)).toBe(0);
    expect(read('run/calls')).toBe(`${expected}\n`);
  });

  test.each([
    ['paddock', true],
    ['root@meta', false],
  ])('include an ECDSA host key with the comment %s: %s', (comment, isReplaced) => {
    const file = 'etc/ssh/ssh_host_ecdsa_key';
    execFileSync('ssh-keygen', ['-q', '-t', 'ecdsa', '-N', '', '-C', comment, '-f', join(root, file)]);
    const before = read(file);
    expect([atBoot(), inSetup()]).toEqual([0, 0]);
    expect(read(file) !== before).toBe(isReplaced);
  });

  test('are not reported as replaced if authorized_keys is missing', () => {
    rmSync(join(root, 'home/.ssh/authorized_keys'));
    expect(inSetup()).toBe(1);
  });
});

describe.skipIf(process.platform !== 'linux')('a new control key', () => {
  function generate(name: string) {
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', '', '-f', join(root, name)]);
    return { privateKey: read(name), publicKey: read(`${name}.pub`).trim() };
  }
  const stage = (...lines: readonly string[]) =>
    run(
      `set -u\nWORK_DIR=${root} CURRENT_STAGE=control\n${readScripts(...guestScripts.disown)}\nstage_control dba`,
      lines.map((line) => `${line}\n`).join(''),
    );
  const hold = ({ privateKey, publicKey }, peerKey: string) =>
    stage(
      `private ${Buffer.from(privateKey).toString('base64')}`,
      `peer b ssh-ed25519 ${peerKey}`,
      `self ${publicKey} a ssh-ed25519 OWN`,
    );

  test.each([
    ['as setup wrote it', () => undefined],
    ['after a playbook has replaced it', () => write('home/.ssh/authorized_keys', kept)],
  ])("replaces the copies of the old key on the control node, with the login user's file %s", (_name, edit) => {
    const [old, next, unrelated] = ['old', 'next', 'unrelated'].map(generate);
    hold(old, 'OLDPEER');
    write('root/.ssh/authorized_keys', `no-pty ${old.publicKey} mine\n${kept}`);
    write('root/.ssh/id_ed25519', unrelated.privateKey);
    write('root/.ssh/known_hosts', 'b ssh-ed25519 SCANNED\n');
    write('srv/my app/.ssh/id_ed25519', old.privateKey);
    write('srv/my app/.ssh/id_ed25519.pub', `${old.publicKey}\n`);
    write('srv/my app/.ssh/known_hosts', read('home/.ssh/paddock_known_hosts'));
    edit();
    expect([hold(next, 'NEWPEER'), output]).toEqual([0, '']);
    expect(read('root/.ssh/authorized_keys')).toBe(`no-pty ${next.publicKey} mine\n${kept}`);
    expect(read('root/.ssh/id_ed25519')).toBe(unrelated.privateKey);
    expect(read('root/.ssh/known_hosts')).toBe('b ssh-ed25519 SCANNED\n');
    expect(read('srv/my app/.ssh/id_ed25519')).toBe(next.privateKey);
    expect(read('srv/my app/.ssh/id_ed25519.pub')).toBe(`${next.publicKey}\n`);
    expect(read('srv/my app/.ssh/known_hosts')).toBe('b ssh-ed25519 NEWPEER\na ssh-ed25519 OWN\n');
  });

  test('is authorized wherever a peer had the old key, and a copy of the private key is reported', () => {
    const [old, next] = ['old', 'next'].map(generate);
    stage(`accept ${old.publicKey}`);
    write('root/.ssh/authorized_keys', `${kept}from="10.*" ${old.publicKey} paddock-control\n`);
    write('srv/my app/.ssh/authorized_keys', `${old.publicKey}\n`);
    write('srv/my app/.ssh/id_ed25519', old.privateKey);
    expect(stage(`accept ${next.publicKey}`)).toBe(0);
    expect(read('root/.ssh/authorized_keys')).toBe(`${kept}from="10.*" ${next.publicKey} paddock-control\n`);
    expect(read('srv/my app/.ssh/authorized_keys')).toBe(`${next.publicKey}\n`);
    expect(output).toContain(`warning control ${root}/srv/my app/.ssh/id_ed25519 `);

    expect(stage()).toBe(0);
    expect([read('root/.ssh/authorized_keys'), read('srv/my app/.ssh/authorized_keys')]).toEqual([kept, '']);
  });
});
