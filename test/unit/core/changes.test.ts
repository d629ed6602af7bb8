import { expect, test } from 'vitest';
import { compareRecords } from '../../../src/core/changes/compare.ts';
import { Survey } from '../../../src/core/changes/survey.ts';
import { changesText } from '../../../src/operations/inspect/changes-view.ts';
import { md5, surveyOutput } from '../../fakes/model-survey.ts';
import { changeLines } from '../../lab/guest/changes.ts';

/** The output arrives in pieces that split every mark. */
function survey(guest, earlier) {
  let request;
  const reader = new Survey('id', '0123456789abcdef', earlier, (text) => (request = text));
  const { first, answer } = surveyOutput(reader.call, guest);
  for (const piece of first.match(/.{1,7}/gsu)) reader.read(piece);
  reader.read(answer(request));
  return { record: reader.record, request };
}

function compare(before, after, options = {}) {
  const { record } = survey(before);
  return compareRecords(record, survey(after, record).record, options);
}

const file = (value, path = '/etc/a') => ({ files: { [path]: value } });
const many = (directory, count) =>
  Object.fromEntries(Array.from({ length: count }, (_, n) => [`${directory}/${n}`, '']));
const link = (target) => ({ mode: 'lrwxrwxrwx', target });
const skeleton = { '/etc/skel/.profile': 'a', '/etc/skel/.bashrc': 'b' };
const tool = (status) => ({
  packages: 'tool 1 install installed',
  listings: `==> tool.list <==\n/bin/tool\n==> tool.md5sums <==\n${md5('a')}  bin/tool\n`,
  ...file({ text: 'a', modified: '1.000', ...status }, '/usr/bin/tool'),
});
const running = (id, rest = {}) => ({
  services: `a.service loaded active running A\ninvocation:a.service ${id}`,
  ...rest,
});
const unitLink = { '/etc/systemd/system/multi-user.target.wants/a.service': link('/lib/systemd/system/a.service') };
const unitFiles = { ...unitLink, '/usr/lib/systemd/system/a.service': '' };
const journald = (...lines) => ({
  services: ['systemd-journald.service loaded active running J', ...lines].join('\n'),
});
const ubuntuState = (text) =>
  Object.fromEntries(
    [
      'landscape/landscape-sysinfo.cache',
      'snapd/state.json',
      'update-notifier/updates-available',
      'ubuntu-release-upgrader/release-upgrade-available',
      'ubuntu-advantage/status.json',
      'command-not-found/commands.db',
      'fwupd/pending.db',
    ].map((name) => [`/var/lib/${name}`, text]),
  );
const socket = (table, address, inode = 9) => ({
  ports: `${table}:  1: ${address} 0:0000 07 0:0 0:0 0 0 0 ${inode} 2`,
});
const limit = (value, boot) => ({ boot, kernel: `./fs/inotify/max_user_watches:${value}` });
const rules = (...lines) => ({
  firewall: `family ip\n# ${lines}\n*filter\n:INPUT ACCEPT [${lines.length}:0]\n${lines.join('\n')}`,
});

test.each([
  ['an edit with the same size and time', file('a\n'), file('b\n'), ['files modified /etc/a: +1 -1']],
  ['a rewrite', file('a'), file({ text: 'a', modified: '2.5', changed: '2' }), []],
  ['a binary file', file('\0a'), file('\0b'), ['files modified /etc/a: contents differ']],
  ['a mode', file(''), file({ mode: '-rwSr-x--t' }), ['files modified /etc/a: mode 0644 → 5651']],
  ['a new package', {}, tool(), ['packages added tool: 1']],
  ['a removed package', tool(), {}, ['packages removed tool: 1']],
  ['a reinstalled package', tool(), tool({ changed: '2' }), []],
  ['an edit in a package', tool(), tool({ text: 'b' }), ['files modified /usr/bin/tool: contents may differ']],
  [
    'an edit in a new package',
    {},
    tool({ text: 'b' }),
    ['packages added tool: 1', 'files added /usr/bin/tool: differs from package tool'],
  ],
  ['a broken package', {}, { packages: 'a 1 install half-configured' }, ['packages failed a: 1 (half-configured)']],
  [
    'a large directory',
    {},
    { files: { '/opt/a/': '', '/opt/a/b/': '', ...many('/opt/a/b', 13), '/opt/a/b.conf': '' } },
    ['files added /opt/a/b.conf', 'files added /opt/a/b/: 13 added'],
  ],
  [
    'equal empty directories',
    {},
    { files: Object.fromEntries([1, 2, 3, 4].map((n) => [`/var/lib/a/${n}/`, { ids: '7:0' }])) },
    ['files added /var/lib/a/*/: 4 directories, owner 7:root'],
  ],
  [
    'a mode in a large directory',
    file('', '/opt/a/x'),
    { files: { ...many('/opt/a', 13), '/opt/a/x': { mode: '-rw-------' } } },
    ['files modified /opt/a/: 13 added, 1 modified, 1 with changed or special permissions'],
  ],
  [
    'a deletion in a held package',
    tool(),
    { ...tool(), packages: 'tool 1 hold installed', files: {} },
    ['packages modified tool: 1 → 1 (held)', 'files removed /usr/bin/tool'],
  ],
  [
    'a mode of a noisy file',
    file({ mode: '-rw-------' }, '/etc/shadow-'),
    file('', '/etc/shadow-'),
    ['files modified /etc/shadow-: mode 0600 → 0644'],
  ],
  [
    'an owner of a noisy file',
    file('', '/etc/shadow-'),
    file({ ids: '7:0' }, '/etc/shadow-'),
    ['files modified /etc/shadow-: owner root:root → 7:root'],
  ],
  [
    'a new noisy file that everyone can write',
    {},
    file({ mode: '-rw-rw-rw-' }, '/etc/shadow-'),
    ['files added /etc/shadow-: mode 0666'],
  ],
  ['a new private noisy file', {}, file({ mode: '-rw-r-----', ids: '0:42' }, '/etc/shadow-'), []],
  [
    'an idle Ubuntu node',
    { files: ubuntuState('a'), services: 'snapd.service loaded active running S' },
    { files: ubuntuState('b') },
    [],
  ],
  ["an upgrade of Paddock's boot script", file('a', '/etc/paddock/route.sh'), file('b', '/etc/paddock/route.sh'), []],
  ['a new snap', {}, file('', '/var/lib/snapd/snaps/a_1.snap'), ['files added /var/lib/snapd/snaps/a_1.snap']],
  [
    'new alternatives',
    {},
    {
      files: {
        ...many('/etc/alternatives', 7),
        '/usr/bin/a': link('/etc/alternatives/0'),
        '/usr/bin/b': link('/etc/alternatives/b'),
      },
    },
    ['files modified /etc/alternatives/: 7 added', 'files added /usr/bin/b: link to /etc/alternatives/b'],
  ],
  [
    'a new home directory',
    { files: skeleton },
    { files: { ...skeleton, '/home/a/': '', '/home/a/.profile': 'a', '/home/a/.bashrc': 'edited' } },
    ['files added /home/a/.bashrc'],
  ],
  [
    'the files of PostgreSQL',
    {},
    { files: { '/db/pg_wal/01': '', '/db/base/1/2619': '', '/db/base/1/16384': '' } },
    ['files added /db/base/1/16384'],
  ],
  [
    'an instance that a generator enables',
    {},
    { services: 'a@1.service loaded active running A\ngenerated a@1.service' },
    ['services added a@1.service: running'],
  ],
  ['a restart', running(1), running(2), ['services modified a.service: restarted']],
  ['a reboot', running(1), running(2, { boot: '2' }), []],
  ['a crash loop', running(1), running('2\na.service restarting'), ['services failed a.service: keeps failing']],
  [
    "journald's first restart",
    journald(),
    { ...journald('systemd-journald.service restarting', 'restarts:systemd-journald.service 1'), boot: '2' },
    [],
  ],
  [
    "journald's second restart",
    journald(),
    journald('systemd-journald.service restarting', 'restarts:systemd-journald.service 2'),
    ['services failed systemd-journald.service: keeps failing'],
  ],
  ["journald's restart in a record without counts", journald('systemd-journald.service restarting'), journald(), []],
  ['a failed download of firmware metadata', {}, { services: 'fwupd-refresh.service loaded failed failed F' }, []],
  [
    'a stopped service',
    running(1, { files: unitFiles }),
    { files: unitFiles },
    ['services modified a.service: running → stopped'],
  ],
  [
    'a deleted unit whose link remains',
    running(1, { files: unitFiles }),
    { files: unitLink },
    ['services removed a.service', 'files removed /usr/lib/systemd/system/a.service'],
  ],
  [
    'a deleted unit whose mask and init script remain',
    running(1, { files: { ...unitFiles, '/etc/rc2.d/S01a': link('../init.d/a') } }),
    { files: { '/etc/rc2.d/S01a': link('../init.d/a'), '/etc/systemd/system/a.service': link('/dev/null') } },
    [
      'services removed a.service',
      'files added /etc/systemd/system/a.service: link to /dev/null',
      'files removed /usr/lib/systemd/system/a.service',
    ],
  ],
  [
    'a deleted template',
    {
      services: 'a@1.service loaded active running A',
      files: { '/etc/systemd/system/a@.service': '', '/etc/systemd/system/b.target.wants/a@1.service': link('x') },
    },
    file(link('x'), '/etc/systemd/system/b.target.wants/a@1.service'),
    ['services removed a@1.service', 'files removed /etc/systemd/system/a@.service'],
  ],
  [
    'a deleted unit that still runs',
    running(1, { files: unitFiles }),
    running(1, { files: unitLink }),
    ['files removed /usr/lib/systemd/system/a.service'],
  ],
  [
    'a unit that returns to its link',
    { files: unitLink },
    running(1, { files: unitFiles }),
    ['services added a.service: running', 'files added /usr/lib/systemd/system/a.service'],
  ],
  ['a session', {}, { services: 'user@1.service loaded active running U' }, []],
  [
    'a failed session',
    {},
    { services: 'user@1.service loaded failed failed U' },
    ['services failed user@1.service: failed'],
  ],
  ['an IPv6 port', {}, socket('tcp6', 'B80D0120000000000000000011000000:01BB'), ['ports added tcp [2001:db8::11]:443']],
  ["a client's port", {}, socket('udp', '00000000:CA6C'), []],
  ["the kernel's port", {}, socket('udp', '00000000:CA6C', 0), ['ports added udp *:51820']],
  ['a share', {}, { mounts: 's /src 9p rw 0 0' }, []],
  ['a limit that follows the memory', limit(8190, 1), limit(8192, 2), []],
  [
    'a limit that a reboot resets',
    limit(99999, 1),
    limit(8192, 2),
    ['kernel modified fs.inotify.max_user_watches: 99999 → 8192'],
  ],
  [
    'reordered rules',
    rules('-A INPUT a', '-A INPUT b'),
    rules('-A INPUT b', '-A INPUT a'),
    ['firewall removed ip filter INPUT: a', 'firewall added ip filter INPUT: a'],
  ],
])('%s', (_, before, after, lines) => {
  const result = compare(before, after);
  expect(changeLines(result)).toEqual(lines);
  expect(result.status).toBe(lines.length === 0 ? 'unchanged' : 'changed');
});

test('an unchanged guest reads no file, and its record is complete', () => {
  const guest = { ...tool(), ...file('a') };
  const { record } = survey(guest);
  expect(survey(guest, record)).toEqual({ record, request: '' });
});

test.each(['firewall', 'files'])('an unread section %s on either side is not unchanged', (section) => {
  for (const result of [compare({ failing: section }, {}), compare({}, { failing: section })])
    expect(result).toMatchObject({ status: 'unknown', unread: [{ section, unsupported: false }] });
});

test('a search that could not start stat has not read the files', () => {
  const reader = new Survey('id', '0123456789ab', undefined, () => undefined);
  const parts = ['section\n', 'end\nfiles 1\nfind: stat: No such file or directory', 'done\n', ''];
  reader.read(parts.map((part) => `@0123456789ab${part}`).join(''));
  expect(compareRecords(reader.record, reader.record, {})).toMatchObject({
    status: 'unknown',
    unread: [{ section: 'files', unsupported: false }],
  });
});

test('a record without files says nothing about files and enablement', () => {
  const { record } = survey(running(1, { files: unitFiles }));
  const empty = { ...record, files: new Map() };
  for (const result of [compareRecords(record, empty, {}), compareRecords(empty, record, {})])
    expect(result).toMatchObject({ status: 'unknown', changes: [], unread: [{ section: 'files' }] });
});

test('the mounts whose files are not read are named', () => {
  const mounts = 's /src 9p rw\nt /srv/t tmpfs rw\nt /run/lock tmpfs rw\n/dev/vdb /data xfs rw';
  expect(compare({}, { mounts }).unreadMounts).toEqual(['/src', '/srv/t']);
});

test('a new host key is noise only in a recreated node', () => {
  const [before, after] = ['a', 'b'].map((key) => survey(file(key, '/etc/ssh/ssh_host_ed25519_key')).record);
  expect(compareRecords(before, after, {}).status).toBe('changed');
  expect(compareRecords(before, { ...after, instance: 'new' }, {}).status).toBe('unchanged');
});

test('noise and ignored names are counted, and --all lists them without changing the status', () => {
  const after = {
    ...socket('tcp6', `${'0'.repeat(32)}:0050`),
    files: { '/etc/passwd-': '', '/srv/db/a\nb': '', '/a.log': '' },
  };
  const ignore = ['/srv/db/', '*.log', 'tcp [::]:80'];
  expect(compare({}, after, { ignore })).toMatchObject({ status: 'unchanged', hidden: 4, changes: [] });
  expect(compare({}, after, { ignore, all: true })).toMatchObject({
    status: 'unchanged',
    changes: Array(4).fill({ noise: true }),
  });
});

test.each([
  ['a public file', {}, file('SECRET'), true],
  ['a private file', {}, file({ text: 'SECRET', mode: '-rw-r-----' }), false],
  ['a file that was private', file({ text: 'SECRET', mode: '-rw-------' }), file(''), false],
  ['a private directory', {}, { files: { '/etc/': { mode: 'drwxr-x---' }, '/etc/a': 'SECRET' } }, false],
])('the contents of %s need the right option', (_, before, after, isPublic) => {
  const shows = (options) => JSON.stringify(compare(before, after, options)).includes('SECRET');
  expect([{ all: true }, { patch: true }, { showPrivate: true }].map(shows)).toEqual([false, isPublic, true]);
});

test('equal nodes share a block, and no text of a guest controls the terminal', () => {
  const changed = compare({}, { files: { '/a\nb\u001b[31m': '', '/c': '\u001b[31m\r\n' } }, { patch: true });
  const since = { name: 'before', savedAt: '2027-01-01T00:00:00.000Z' };
  const nodes = [changed, compare({}, {}), changed].map((node, index) => ({ ...node, name: `n${index}`, since }));
  const text = changesText({ nodes, saved: null, until: null, unreadDirectories: [] }, { color: false });
  expect(text.split('\n\n')[0]).toBe(String.raw`n0, n2
  files     + /a\nb\x1b[31m  no patch available
            + /c
                @@ -0,0 +1,1 @@
                +\x1b[31m\x0d
n1: no changes`);
});

test('the text of a long list of packages names the programs, and counts the libraries', () => {
  const names = [...Array.from({ length: 40 }, (_, index) => `lib${index}`), 'nginx', 'vim'];
  const node = compare({}, { packages: names.map((name) => `${name} 1`).join('\n') });
  const nodes = [{ ...node, name: 'a', since: { name: 'before', savedAt: '2027-01-01T00:00:00.000Z' } }];
  const text = changesText({ nodes, saved: null, until: null, unreadDirectories: [] }, { color: false });
  expect(text).toContain('+ 42 packages: nginx, vim and 40 more\n');
  expect(node.changes[0].details).toHaveLength(42);
});
