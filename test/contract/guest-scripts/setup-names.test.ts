import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { hostname, userInfo } from 'node:os';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { filesChecksumCommand, filesListCommand } from '../../../src/core/guest/check.ts';
import { guestScripts } from '../../../src/core/guest/scripts.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { needs } from '../../setup/needs.ts';
import { readScripts } from './guest-root.ts';

const linux = process.platform === 'linux';

let root = '';
const ids = `${process.getuid?.()}:${process.getgid?.()}`;

/** A directory that simulates the guest root. It contains /etc, /var and the home of `dba`. */
beforeEach(() => {
  root = temporaryDirectory('paddock-stages-');
  for (const directory of ['etc', 'var', 'work', 'home']) mkdirSync(join(root, directory));
  writeFileSync(join(root, 'etc/passwd'), `dba:x:${ids}::${root}/home:/bin/sh\n`);
  writeFileSync(join(root, 'etc/hosts'), '127.0.0.1 localhost\n');
});

const inRoot = (text: string) =>
  text
    .replaceAll('/etc/', `${root}/etc/`)
    .replaceAll('/var/lib/', `${root}/var/`)
    .replaceAll('/usr/lib/mini/', `${root}/work/`);

/** The checksum that the guest reports for the managed files. */
function currentChecksum(): string {
  const env = { ...process.env, HOME: join(root, 'home') };
  return spawnSync('sh', ['-c', inRoot(filesChecksumCommand)], { env, encoding: 'utf8' }).stdout.trim();
}

function setUp(...lines: readonly string[]): readonly string[] {
  const text = readScripts(...guestScripts['set-up']);
  const moved = inRoot(text);
  writeFileSync(join(root, 'work/script'), moved.replaceAll(' 0:0', ` ${ids}`));
  const input = [
    'paddock-set-up 1',
    'uuid u',
    'spec-hash h',
    'user dba',
    `sum ${inRoot(filesChecksumCommand)}`,
    ...lines,
    '',
  ].join('\n');
  const ran = spawnSync('sh', [join(root, 'work/script')], { input, encoding: 'utf8', timeout: 60_000 });
  return `${ran.stdout}${ran.stderr}`.trimEnd().split('\n');
}

const file = (path: string) => readFileSync(join(root, path), 'utf8');

describe('guest setup', needs('Linux', linux), () => {
  it('records its results in a marker', () => {
    expect(setUp('keep hostname d1', 'stage names d2', 'host 10.10.10.10 meta m', 'stage odd d3')).toEqual([
      'done names ok d2',
    ]);
    expect(file('var/paddock/ready')).toBe(
      `paddock-marker 1\nuuid u\nspec-hash h\nstage hostname d1 ok\nstage names d2 ok\nfiles ${currentChecksum()}\nend\n`,
    );
  });

  it('refuses invalid input without changing the marker', () => {
    setUp();
    const before = file('var/paddock/ready');
    const ran = spawnSync('sh', [join(root, 'work/script')], { input: 'something else\n', encoding: 'utf8' });
    expect([ran.status, ran.stderr]).toEqual([1, 'the setup input has an invalid header\n']);
    expect(file('var/paddock/ready')).toBe(before);
  });

  it('ends its output with the reason that the marker cannot be written', () => {
    writeFileSync(join(root, 'var/paddock'), '');
    expect(setUp().at(-1)).toMatch(/^the marker \S+ cannot be written \(mkdir: .*File exists\)$/u);
  });

  it('writes host names to a managed block and replaces only that block', () => {
    setUp('stage names d', 'host 10.10.10.10 meta', 'host 10.10.10.11 node-1 db');
    writeFileSync(join(root, 'etc/hosts'), `${file('etc/hosts')}192.0.2.1 mine\n`);
    setUp('stage names d', 'host 10.10.10.10 meta');
    expect(file('etc/hosts')).toBe(
      '127.0.0.1 localhost\n192.0.2.1 mine\n# paddock begin\n10.10.10.10 meta\n# paddock end\n',
    );
  });

  it.each(['', '# paddock begin', '# paddock end', '# paddock shares begin', '# paddock shares end'])(
    'preserves the other fstab block even if "%s" is missing',
    (lost) => {
      const disk = '/dev/disk/by-id/virtio-data /data paddock discard,nofail 0 0';
      const share = 'paddock-share-0 /src virtiofs rw,nofail 0 0';
      const block = (name: string, line: string) => [`# ${name} begin`, line, `# ${name} end`];
      const both = [block('paddock', disk), block('paddock shares', share)];
      for (const lines of [both.flat(), both.toReversed().flat()]) {
        for (const [stage, kept] of [
          ['disks', share],
          ['shares', disk],
        ] as const) {
          writeFileSync(join(root, 'etc/fstab'), `${lines.filter((line) => line !== lost).join('\n')}\n`);
          setUp(`stage ${stage} d`);
          expect(file('etc/fstab').split('\n')).toContain(kept);
          // Disks must be mounted before any mounts nested in them.
          if (lost === '') expect(file('etc/fstab')).toMatch(/paddock end[^]*paddock shares begin/u);
        }
      }
    },
  );

  it('recognizes managed disk entries after a broken block, even for unmounted disks', () => {
    const disk = '/dev/disk/by-id/virtio-data /data paddock discard,nofail 0 0';
    writeFileSync(join(root, 'etc/fstab'), `# paddock begin\n${disk}\n/dev/sdb /mine ext4 defaults 0 0\n`);
    setUp('stage disks d');
    expect(file('etc/fstab')).toBe('/dev/sdb /mine ext4 defaults 0 0\n# paddock begin\n# paddock end\n');
  });

  const others = '192.0.2.1 mine\n192.0.2.2 node\n2001:db8::1 node-1\n# node-1\n\n';
  const unrelated = '127.0.1.1\tother # meta\n127.0.1.10 meta\n';

  it.each([
    ['the end marker is missing', `# paddock begin\n10.10.10.10 meta\n10.9.9.11 node-1 web\n${others}`, others],
    ['the start marker is missing', `127.0.1.1 meta\n10.9.9.10 meta\n# paddock end\n${others}`, others],
    ['both markers are missing', `127.0.1.1 meta\n10.10.10.11 node-1 db\n${others}`, others],
    [
      'they are on 127.0.1.1',
      `127.0.1.1 meta\r\n127.0.1.1\tmeta.example meta # note\n${unrelated}`,
      `127.0.1.1 meta.example # note\n${unrelated}`,
    ],
  ])('removes only the names of the lab, also with old addresses, if %s', (_, before, kept) => {
    const hosts = ['10.10.10.10 meta db', '10.10.10.11 node-1'];
    writeFileSync(join(root, 'etc/hosts'), `127.0.0.1 localhost\n${before}`);
    setUp('stage names d', ...hosts.map((line) => `host ${line}`));
    expect(file('etc/hosts')).toBe(`127.0.0.1 localhost\n${kept}# paddock begin\n${hosts.join('\n')}\n# paddock end\n`);
  });

  it('does not rewrite an up-to-date file', () => {
    setUp('stage names d', 'host 10.10.10.10 meta');
    const { ino } = statSync(join(root, 'etc/hosts'));
    setUp('stage names d', 'host 10.10.10.10 meta');
    expect(statSync(join(root, 'etc/hosts')).ino).toBe(ino);
  });

  it('reports a directory in place of a file and writes nothing into it', () => {
    rmSync(join(root, 'etc/hosts'));
    mkdirSync(join(root, 'etc/hosts'));
    expect(setUp('stage names d', 'host 10.10.10.10 meta')).toContain(
      `warning names ${root}/etc/hosts cannot be written`,
    );
    expect(readdirSync(join(root, 'etc/hosts'))).toEqual([]);
  });

  it('continues after a failed stage', () => {
    rmSync(join(root, 'home'), { recursive: true });
    expect(setUp('stage control c', 'accept ssh-ed25519 NEW', 'stage time t', 'step 0')).toEqual([
      'warning control the login user dba has no home directory',
      'done control limited c',
      'done time ok t',
    ]);
    expect(file('var/paddock/ready')).toContain('stage control c limited\nstage time t ok\n');
  });
});

describe('the control role', needs('Linux', linux), () => {
  const key = Buffer.from('PRIVATE\n').toString('base64');
  const hold = ['stage control c', `private ${key}`, 'peer node-1,db,10.10.10.11 ssh-ed25519 HOST'];

  it('installs a key, known hosts and an SSH configuration ahead of the user configuration', () => {
    mkdirSync(join(root, 'home/.ssh'), { mode: 0o700 });
    writeFileSync(join(root, 'home/.ssh/config'), 'ServerAliveInterval 5\n');
    expect(setUp(...hold)).toEqual(['done control ok c']);
    expect(file('home/.ssh/paddock_control')).toBe('PRIVATE\n');
    expect(statSync(join(root, 'home/.ssh/paddock_control')).mode & 0o777).toBe(0o600);
    expect(file('home/.ssh/paddock_known_hosts')).toBe('node-1,db,10.10.10.11 ssh-ed25519 HOST\n');
    expect(file('home/.ssh/config')).toMatch(
      /^# paddock begin\nHost node-1 db 10\.10\.10\.11\n[^]*Host \*\n# paddock end\nServerAliveInterval 5\n$/u,
    );
  });

  it('also grants access to the control node itself', () => {
    setUp(...hold, 'self ssh-ed25519 PUBLIC meta,10.10.10.10 ssh-ed25519 OWN');
    expect(file('home/.ssh/authorized_keys')).toBe('ssh-ed25519 PUBLIC paddock-control\n');
    expect(file('home/.ssh/paddock_known_hosts')).toContain('\nmeta,10.10.10.10 ssh-ed25519 OWN\n');
    expect(file('home/.ssh/config')).toContain('Host node-1 db 10.10.10.11 meta 10.10.10.10\n');
  });

  it('leaves nothing behind when it moves to another node', () => {
    setUp(...hold);
    expect(setUp('stage control c', 'accept ssh-ed25519 NEW')).toEqual(['done control ok c']);
    expect(existsSync(join(root, 'home/.ssh/paddock_control'))).toBe(false);
    expect(existsSync(join(root, 'home/.ssh/paddock_known_hosts'))).toBe(false);
    expect(file('home/.ssh/config')).toBe('');
    expect(file('home/.ssh/authorized_keys')).toBe('ssh-ed25519 NEW paddock-control\n');
  });

  it('replaces only the previous key, even in a file without a final newline', () => {
    mkdirSync(join(root, 'home/.ssh'), { mode: 0o700 });
    writeFileSync(join(root, 'home/.ssh/authorized_keys'), 'ssh-ed25519 OLD paddock-control\nssh-ed25519 MINE me');
    setUp('stage control c', 'accept ssh-ed25519 NEW');
    expect(file('home/.ssh/authorized_keys')).toBe('ssh-ed25519 MINE me\nssh-ed25519 NEW paddock-control\n');
    setUp(...hold);
    expect(file('home/.ssh/authorized_keys')).toBe('ssh-ed25519 MINE me\n');
  });

  const changes: readonly (readonly [what: string, script: string])[] = [
    ['other addresses of the lab', 'sed -i s/10.10.10.11/10.99.99.11/ etc/hosts'],
    ['names that are gone', 'echo 127.0.0.1 localhost >etc/hosts'],
    ['the block of another lab', 'sed -i s/node-1/web-1/ home/.ssh/config'],
    ['markers without a block', 'printf "# paddock end\\n# paddock begin\\n" >home/.ssh/config'],
    ['a configuration that others may write', 'chmod 666 home/.ssh/config'],
    ['a key that others may read', 'chmod 644 home/.ssh/paddock_control'],
    ['an invalid key', 'echo junk >home/.ssh/paddock_control'],
    ['no system-wide configuration', 'rm etc/ssh/ssh_config'],
    ['no key', 'rm home/.ssh/paddock_control'],
    ['changed known hosts', 'echo web-1 ssh-ed25519 OTHER >home/.ssh/paddock_known_hosts'],
    ['a changed authorized key', 'echo ssh-ed25519 OTHER paddock-control >home/.ssh/authorized_keys'],
  ];
  const inGuest = (script: string) => {
    expect(spawnSync('sh', ['-c', script], { cwd: root }).status).toBe(0);
  };

  it.each(changes)('detects and repairs drift caused by %s', (_what, script) => {
    const all = [
      ...[
        'stage hostname h',
        `hostname ${hostname()}`,
        'stage names n',
        'host 10.10.10.10 meta',
        'host 10.10.10.11 node-1',
      ],
      ...[...hold, 'self ssh-ed25519 PUBLIC meta,10.10.10.10 ssh-ed25519 OWN'],
    ];
    setUp(...all);
    const before = currentChecksum();
    expect(file('var/paddock/ready')).toContain(`\nfiles ${before}\n`);
    inGuest(script);
    expect(currentChecksum()).not.toBe(before);
    const rewritten = setUp(`list ${inRoot(filesListCommand)}`, ...all).filter((line) => line.startsWith('rewrote '));
    expect([...new Set(rewritten)]).toEqual([`rewrote ${root}/${script.split(/[ >]/u).at(-1)}`]);
    expect(currentChecksum()).toBe(before);
    expect(statSync(join(root, 'home/.ssh/config')).mode & 0o777).toBe(0o600);
  });

  it('leaves the host name out of the checksum, except for a marker of an earlier release', () => {
    writeFileSync(join(root, 'etc/hostname'), 'meta\n');
    const released = createHash('sha256').update(`${hostname()}\nmeta\n`).digest('hex');
    expect(currentChecksum()).toBe(`${released}  -`);
    setUp();
    inGuest('echo db1.corp >etc/hostname');
    expect(file('var/paddock/ready')).toContain(`\nfiles ${currentChecksum()}\n`);
  });

  it.each([
    ['u', 'db1.corp\n'],
    ['another-instance', 'meta\n'],
  ])('makes the boot of the mini image as %s end with the host name %j', (instance, expected) => {
    const boot = `mkdir -p var/cloud/data; echo ${instance} >var/cloud/data/instance-id; echo meta >etc/hostname`;
    mkdirSync(join(root, 'etc/init.d'));
    writeFileSync(join(root, 'etc/init.d/boot'), boot, { mode: 0o755 });
    writeFileSync(join(root, 'etc/inittab'), inRoot('::sysinit:/etc/init.d/boot\n::once:true\n'));
    writeFileSync(join(root, 'work/identity'), '');
    // The real program would rename this host.
    writeFileSync(join(root, 'work/hostname'), '#!/bin/sh\ncat "$2" >applied\n', { mode: 0o755 });
    setUp();
    const entries = file('etc/inittab').match(/(?<=^::sysinit:).*/gmu);
    inGuest('echo db1.corp >etc/hostname');
    // The first boot is interrupted before its last entry.
    for (const commands of [entries.slice(0, -1), entries, entries])
      inGuest(`PATH=${root}/work:$PATH; ${commands.join('; ')}`);
    expect(file('etc/hostname')).toBe(expected);
    expect(existsSync(join(root, 'applied'))).toBe(instance === 'u');
  });

  it('ignores user content in the same files', () => {
    setUp('stage names n', 'host 10.10.10.10 meta', ...hold);
    const before = currentChecksum();
    inGuest('for file in etc/hosts home/.ssh/config; do sed -i "1i # mine" $file; echo "# mine too" >>$file; done');
    expect(currentChecksum()).toBe(before);
  });

  it('recognizes managed lines with CRLF line endings', () => {
    const all = ['stage names n', 'host 10.10.10.10 meta', ...hold, 'self ssh-ed25519 OLD meta ssh-ed25519 OWN'];
    setUp(...all);
    inGuest('for file in etc/hosts home/.ssh/config home/.ssh/authorized_keys; do sed -i "s/$/\\r/" $file; done');
    setUp('stage names n', 'host 10.10.10.10 meta', 'stage control c', 'accept ssh-ed25519 NEW');
    expect(file('etc/hosts')).toBe('127.0.0.1 localhost\r\n# paddock begin\n10.10.10.10 meta\n# paddock end\n');
    expect([file('home/.ssh/config'), file('home/.ssh/authorized_keys')]).toEqual([
      '',
      'ssh-ed25519 NEW paddock-control\n',
    ]);
  });

  it.each(['', 'Include /etc/ssh/ssh_config.d/*.conf\n'])(
    'configures the login user system-wide, given %j',
    (include) => {
      const { username } = userInfo();
      const original = `${inRoot(include)}Port 2222\n`;
      mkdirSync(join(root, 'etc/ssh'));
      writeFileSync(join(root, 'etc/ssh/ssh_config'), original);
      writeFileSync(
        join(root, 'etc/passwd'),
        [username, 'other'].map((name) => `${name}:x:${ids}::${root}/home:/bin/sh\n`).join(''),
      );
      const usesKey = (host: string) => {
        const { stdout } = spawnSync('ssh', ['-G', '-F', join(root, 'etc/ssh/ssh_config'), host], { encoding: 'utf8' });
        expect(stdout).toContain('port 2222\n');
        return stdout.includes('paddock_control');
      };
      setUp('user other', ...hold);
      expect(usesKey('db')).toBe(false);
      setUp(`user ${username}`, ...hold);
      expect(['db', '10.10.10.11', 'elsewhere'].map(usesKey)).toEqual([true, true, false]);
      expect(file('etc/ssh/ssh_config') === original).toBe(include !== '');
      setUp(`user ${username}`, 'stage control c', 'accept ssh-ed25519 NEW');
      expect([usesKey('db'), file('etc/ssh/ssh_config')]).toEqual([false, original]);
    },
  );

  it('offers the default keys of OpenSSH after the control key', () => {
    const { username } = userInfo();
    writeFileSync(join(root, 'etc/passwd'), `${username}:x:${ids}::${root}/home:/bin/sh\n`);
    setUp(`user ${username}`, ...hold);
    writeFileSync(join(root, 'both'), file('home/.ssh/config') + file('etc/ssh/ssh_config'));
    const { stdout } = spawnSync('ssh', ['-G', '-F', join(root, 'both'), 'deploy@db'], { encoding: 'utf8' });
    expect(stdout.match(/(?<=^identityfile ).*/gmu)).toEqual([
      `${root}/home/.ssh/paddock_control`,
      ...['rsa', 'ecdsa', 'ed25519'].map((type) => `~/.ssh/id_${type}`),
    ]);
  });

  it('writes a configuration that ssh can read', () => {
    setUp(...hold);
    const asked = spawnSync('ssh', ['-G', '-F', join(root, 'home/.ssh/config'), 'db'], { encoding: 'utf8' });
    expect(asked.stdout).toContain(`identityfile ${root}/home/.ssh/paddock_control\n`);
    expect(asked.stdout).toMatch(/^stricthostkeychecking (true|yes)$/mu);
  });
});
