import { expect, test } from 'vitest';
import { compareRecords } from '../../../src/core/changes/compare.ts';
import { Survey } from '../../../src/core/changes/survey.ts';
import { md5, surveyOutput } from '../../fakes/model-survey.ts';
import { changeLines } from '../../lab/guest/changes.ts';

/** Adds the directories of the files. */
function survey({ files = {}, ...sections }, earlier) {
  const parents = Object.keys(files).flatMap((path) =>
    [...path.matchAll(/\//gu)].map(({ index }) => [path.slice(0, index + 1), '']),
  );
  let request;
  const reader = new Survey('id', '0123456789abcdef', earlier, (text) => (request = text));
  const guest = { ...sections, files: { ...Object.fromEntries(parents), ...files } };
  const { first, answer } = surveyOutput(reader.call, guest);
  reader.read(first);
  reader.read(answer(request));
  return reader.record;
}

function compare(before, after, options = {}) {
  const record = survey(before);
  return compareRecords(record, survey(after, record), options);
}

/** `#` in the pattern becomes a number. */
const many = (pattern, count, value = 'text\n') =>
  Object.fromEntries(Array.from({ length: count }, (_, n) => [pattern.replace('#', n + 100), value]));
const links = (pattern, count, target = 'a') => many(pattern, count, { mode: 'lrwxrwxrwx', target });
const mine = { '/etc/demo/sites/mine.conf': 'listen 80\n' };
const demo = (files, listed = '') => ({
  packages: 'demo 1 install installed',
  listings: `==> demo.list <==\n/etc/demo\n/etc/demo/on\n/etc/demo/sites\n${listed}`,
  files: { '/etc/demo/on/': '', '/etc/demo/sites/': '', ...files },
});
const crowded = demo({ ...links('/etc/demo/on/#.conf', 40), ...mine });

test.each([
  ['added', {}, crowded, '@@ -0,0 +1,1 @@\n+listen 80'],
  ['removed', crowded, {}, '@@ -1,1 +0,0 @@\n-listen 80'],
])("a file beside 40 links is patched, and its package's directory is marked as %s", (kind, before, after, patch) => {
  expect(compare(before, after, { patch: true }).changes.slice(1)).toEqual([
    { section: 'files', kind, name: '/etc/demo/on/', details: [`40 ${kind}`], folded: 40 },
    { section: 'files', kind, name: '/etc/demo/sites/mine.conf', details: [], patch },
  ]);
});

test.each([
  [
    'modified links',
    crowded.files,
    { ...links('/etc/demo/on/#.conf', 40, 'b'), '/etc/demo/sites/mine.conf': 'listen 81\n' },
    ['modified /etc/demo/on/: 40 modified', 'modified /etc/demo/sites/mine.conf: +1 -1'],
  ],
  [
    'links in the same directory',
    {},
    { ...links('/etc/demo/sites/#.conf', 50), ...mine },
    ['added /etc/demo/sites/: 50 added', 'added /etc/demo/sites/mine.conf'],
  ],
  [
    'files of another type in the same private directory',
    {},
    { '/etc/demo/sites/': { mode: 'drwx------' }, ...many('/etc/demo/sites/#.pem', 50), ...mine },
    ['added /etc/demo/sites/: 50 added, mode 0700', 'added /etc/demo/sites/mine.conf'],
  ],
  [
    'files with another kind of change',
    mine,
    many('/etc/demo/sites/#.conf', 50),
    ['modified /etc/demo/sites/: 50 added', 'removed /etc/demo/sites/mine.conf'],
  ],
  [
    'files several levels down',
    {},
    { ...many('/etc/demo/a/b/c/#.conf', 39), '/etc/demo/a/b/own.conf': '', ...mine },
    ['added /etc/demo/a/b/c/: 39 added', 'added /etc/demo/a/b/own.conf', 'added /etc/demo/sites/mine.conf'],
  ],
  [
    'directories of one file each',
    {},
    { ...many('/etc/demo/keys/#/key.conf', 40), ...mine },
    ['added /etc/demo/keys/: 80 added', 'added /etc/demo/sites/mine.conf'],
  ],
  [
    'equal crowds',
    {},
    { ...many('/etc/demo/a/#', 25), ...many('/etc/demo/b/#', 25), ...mine },
    ['added /etc/demo/a/: 25 added', 'added /etc/demo/b/: 25 added', 'added /etc/demo/sites/mine.conf'],
  ],
  [
    'the files of an application',
    {},
    {
      ...many('/opt/app/#.js', 13),
      '/opt/app/conf/app.ini': '',
      '/opt/app/config.yml': '',
      '/opt/app/node_modules/a/ci.yml': '',
    },
    ['added /opt/app/: 16 added', 'added /opt/app/conf/app.ini', 'added /opt/app/config.yml'],
  ],
])('a crowd of %s folds without the file beside it', (_, before, after, lines) => {
  expect(changeLines(compare({ files: before }, { files: after }))).toEqual(lines.map((line) => `files ${line}`));
});

test('configuration folds only if it alone is too long', () => {
  const names = (count) =>
    compare({}, { files: { ...many('/etc/demo/#.conf', count), ...links('/etc/demo/on/#', 9) } })
      .changes.map(({ name }) => name)
      .filter((name) => !name.startsWith('/etc/demo/on/'));
  expect(names(40)).toEqual(Object.keys(many('/etc/demo/#.conf', 40)));
  expect(names(41)).toEqual(['/etc/demo/']);
});

test("the edited files of a package do not hide a file or a link that is not the package's", () => {
  const paths = Object.keys(many('etc/demo/sites/#.conf', 41));
  const listed = `==> demo.md5sums <==\n${paths.map((path) => `${md5('a')}  ${path}\n`).join('')}`;
  const after = { ...many('/etc/demo/sites/#.conf', 41, 'b'), ...mine, ...links('/etc/demo/on/#', 1) };
  expect(changeLines(compare(demo(many('/etc/demo/sites/#.conf', 41, 'a'), listed), demo(after, listed)))).toEqual([
    'files added /etc/demo/on/100: link to a',
    'files modified /etc/demo/sites/: 41 modified',
    'files added /etc/demo/sites/mine.conf',
  ]);
});

test('a directory that a file replaces is marked as removed', () => {
  expect(changeLines(compare({ files: many('/opt/app/#', 13) }, { files: { '/opt/app': '' } }))).toEqual([
    'files modified /opt/app: directory → file',
    'files removed /opt/app/: 13 removed',
  ]);
});
