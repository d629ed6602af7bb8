import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { createSshConfigFiles } from '../../../../src/host/ssh/config.ts';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

let directory = '';
let home = '';
let config = '';

const files = () => createSshConfigFiles({ absolute: (relative) => join(directory, 'lab', relative) });
const line = () => `Include "${join(directory, 'lab', 'keys', 'ssh_config')}"`;

beforeEach(() => {
  directory = temporaryDirectory('paddock-ssh-');
  home = join(directory, 'user');
  config = join(home, '.ssh', 'config');
  mkdirSync(home);
});

/** Lists the home directory of the user with modes, contents and symlink targets. */
function tree(path = home): unknown {
  const facts = lstatSync(path);
  if (facts.isSymbolicLink()) return ['link', readlinkSync(path)];
  const mode = facts.mode & 0o7777;
  if (!facts.isDirectory()) return [mode, readFileSync(path, 'latin1')];
  return [mode, Object.fromEntries(readdirSync(path).map((name) => [name, tree(join(path, name))]))];
}

function writeConfig(bytes: string | Buffer, mode = 0o600): void {
  mkdirSync(join(home, '.ssh'), { mode: 0o700, recursive: true });
  writeFileSync(config, bytes);
  chmodSync(config, mode);
}

describe('a configuration that is a plain file', () => {
  it.each([
    ['with Host * first', 'Host *\n  User root\n'],
    ['with CRLF', 'Host *\r\n  User root\r\n'],
    ['without a final newline', 'Host x\n  Port 22'],
    ['with a byte order mark', '\ufeffHost x\n'],
    ['with invalid UTF-8', Buffer.from([0x23, 0xff, 0xfe, 0x0a, 0x00])],
    ['that is empty', ''],
    ['with a custom mode', '# mine\n'],
  ])('%s gets the Include line at the top and is restored on removal', async (what, bytes) => {
    writeConfig(bytes, what.includes('mode') ? 0o644 : 0o600);
    const before = tree();
    await files().write('# the lab\n', '/absent');
    expect(await files().include(config)).toEqual({ ok: true, value: 'included' });
    const text = readFileSync(config);
    expect(text.toString('latin1').split(/\r?\n/)[1]).toBe(line());
    expect(text.subarray(text.length - Buffer.from(bytes).length)).toEqual(Buffer.from(bytes));
    expect(statSync(config).mode & 0o777).toBe(what.includes('mode') ? 0o644 : 0o600);
    expect(await files().include(config)).toEqual({ ok: true, value: 'was_there' });
    expect(readFileSync(config)).toEqual(text);
    expect(await files().exclude(config)).toEqual({ ok: true, value: 'excluded' });
    expect(tree()).toEqual(before);
    // Another configuration may include it too.
    expect(await files().current()).toEqual({ ok: true, value: '# the lab\n' });
  });

  it('keeps later edits by the user', async () => {
    writeConfig('Host a\n');
    await files().include(config);
    writeFileSync(config, `${readFileSync(config, 'utf8')}Host b\n`);
    await files().exclude(config);
    expect(readFileSync(config, 'utf8')).toBe('Host a\nHost b\n');
  });
});

describe('duplicate Include lines', () => {
  it('are removed with their comments, and other lines stay', async () => {
    writeConfig('Host a\n');
    const before = tree();
    await files().include(config);
    const [remark = '', include = '', ...rest] = readFileSync(config, 'utf8').split(/(?<=\n)/);
    writeFileSync(config, [include, remark, include, include, ...rest, remark, include].join(''), { mode: 0o600 });
    expect(await files().exclude(config)).toEqual({ ok: true, value: 'excluded' });
    expect(tree()).toEqual(before);
    expect(await files().exclude(config)).toEqual({ ok: true, value: 'was_not_there' });
  });

  it('are removed with the file that was created for them', async () => {
    const before = tree();
    await files().include(config);
    const text = readFileSync(config, 'utf8');
    writeFileSync(config, `${line()}\n${text}${text}`);
    await files().exclude(config);
    expect(tree()).toEqual(before);
  });
});

describe('the Include line of a moved lab', () => {
  const heading = (lab: string) =>
    `# Written by paddock for the lab in ${join(directory, lab)}, and again by each command that changes it.\n`;
  const moved = () => createSshConfigFiles({ absolute: (relative) => join(directory, 'moved é', relative) });

  beforeEach(async () => {
    writeConfig('Host a\n');
    await files().write(heading('lab'), '/absent');
    await files().include(config);
  });

  it('is updated and can be removed', async () => {
    renameSync(join(directory, 'lab'), join(directory, 'moved é'));
    expect(await moved().updateIncludeAfterMove(config)).toEqual({ ok: true, value: undefined });
    expect(readFileSync(config, 'utf8').replaceAll(directory, '')).toMatch(
      /^# .*\nInclude "\/moved é\/keys\/ssh_config"\nHost a\n$/,
    );
    expect(await moved().include(config)).toEqual({ ok: true, value: 'was_there' });
    expect(await moved().exclude(config)).toEqual({ ok: true, value: 'excluded' });
    expect(readFileSync(config, 'utf8')).toBe('Host a\n');
  });

  it('can be removed without being updated first', async () => {
    renameSync(join(directory, 'lab'), join(directory, 'moved é'));
    expect(await moved().exclude(config)).toEqual({ ok: true, value: 'excluded' });
    expect(readFileSync(config, 'utf8')).toBe('Host a\n');
  });

  it('stays with the original if the lab was copied', async () => {
    cpSync(join(directory, 'lab'), join(directory, 'moved é'), { recursive: true });
    const before = readFileSync(config, 'utf8');
    await moved().updateIncludeAfterMove(config);
    expect(await moved().exclude(config)).toEqual({ ok: true, value: 'was_not_there' });
    expect(readFileSync(config, 'utf8')).toBe(before);
  });
});

describe('a missing configuration', () => {
  it('is created privately with its directory, and both are deleted on removal', async () => {
    const before = tree();
    expect(await files().include(config)).toEqual({ ok: true, value: 'included' });
    expect([statSync(config).mode & 0o777, statSync(join(home, '.ssh')).mode & 0o777]).toEqual([0o600, 0o700]);
    expect(await files().exclude(config)).toEqual({ ok: true, value: 'excluded' });
    expect(tree()).toEqual(before);
  });

  it('leaves a directory that already existed or contains other files', async () => {
    mkdirSync(join(home, '.ssh'), { mode: 0o700 });
    const before = tree();
    await files().include(config);
    await files().exclude(config);
    expect(tree()).toEqual(before);
    rmSync(join(home, '.ssh'), { recursive: true });
    await files().include(config);
    writeFileSync(join(home, '.ssh', 'known_hosts'), '');
    await files().exclude(config);
    expect(readdirSync(join(home, '.ssh'))).toEqual(['known_hosts']);
  });

  it('is kept if the user has added to it', async () => {
    await files().include(config);
    writeFileSync(config, `${readFileSync(config, 'utf8')}Host mine\n`);
    await files().exclude(config);
    expect(readFileSync(config, 'utf8')).toBe('Host mine\n');
  });
});

describe('configurations that are never modified', () => {
  const elsewhere = () => join(home, 'dotfiles');
  it.each([
    ['a relative link', 'symbolic link', 'ln -s ../dotfiles .ssh/config'],
    ['a dangling link', 'symbolic link', 'ln -s /nowhere/config .ssh/config'],
    ['a loop of links', 'symbolic link', 'ln -s config .ssh/config'],
    ['a hard link', 'another hard link', 'ln dotfiles .ssh/config'],
    ['a read-only file', 'read-only', 'install -m 400 dotfiles .ssh/config'],
    ['a file in a read-only directory', 'read-only', 'cp dotfiles .ssh/config; chmod 500 .ssh'],
    ['a directory in its place', 'not a regular file', 'mkdir .ssh/config'],
    ['a .ssh that is a link', 'is a symbolic link or not a directory', 'mv .ssh moved; ln -s moved .ssh'],
    ['a .ssh that is a file', 'not a directory', 'rmdir .ssh; touch .ssh'],
  ])('%s', async (_what, why, script) => {
    execFileSync('sh', ['-ec', `umask 077; mkdir .ssh; echo 'Host *' >dotfiles; ${script}`], { cwd: home });
    const before = tree();
    const included = await files().include(config);
    expect(included).toMatchObject({ ok: false, failures: [{ reason: 'ssh_config_left_alone', line: line() }] });
    const message = included.ok ? '' : included.failures.map((each) => describeFailure(each).message).join();
    expect(message).toContain(why);
    expect(message).toContain(`Add this line at the top: ${line()}`);
    expect(await files().exclude(config)).toEqual({ ok: true, value: 'was_not_there' });
    expect(tree()).toEqual(before);
    chmodSync(join(home, '.ssh'), 0o700);
  });

  it('a missing home directory', async () => {
    rmSync(home, { recursive: true });
    expect(await files().include(config)).toMatchObject({ ok: false, failures: [{ reason: 'ssh_config_left_alone' }] });
    expect(existsSync(home)).toBe(false);
  });

  it('a symlink whose target has the Include line only inside a Host block', async () => {
    writeFileSync(elsewhere(), `Host *\n${line()}\n`);
    mkdirSync(join(home, '.ssh'));
    symlinkSync('../dotfiles', config);
    const before = tree();
    expect(await files().include(config)).toMatchObject({ ok: false, failures: [{ todo: 'add', line: line() }] });
    expect(await files().exclude(config)).toEqual({ ok: true, value: 'was_not_there' });
    expect(tree()).toEqual(before);
  });

  it('a symlink whose target has the Include line, which the user must remove', async () => {
    writeFileSync(elsewhere(), `${line()}\n`);
    mkdirSync(join(home, '.ssh'));
    symlinkSync('../dotfiles', config);
    const before = tree();
    await files().write('# the lab\n', '/absent');
    expect(await files().include(config)).toEqual({ ok: true, value: 'was_there' });
    const excluded = await files().exclude(config);
    expect(excluded).toMatchObject({ ok: false, failures: [{ todo: 'remove', line: line() }] });
    expect(tree()).toEqual(before);
    expect(await files().current()).toEqual({ ok: true, value: '# the lab\n' });
  });
});
