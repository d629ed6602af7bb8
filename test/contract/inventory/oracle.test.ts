// Compares seeded random INI inventories with Ansible. One process reads them all through Ansible's own classes.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readInventories } from '../../../src/convert/inventory/sources.ts';
import { inspectPath, listNames } from '../../../src/host/project/ruby.ts';
import { seededRandom } from '../../crash/random.ts';
import { isRelease, seed } from '../../setup/sampling.ts';
import { translate } from './convert.ts';

const hosts = [
  'z',
  'a',
  'm:2201',
  'w[1:3]',
  'w[08:12:2].test',
  'd-[b:c]',
  '10.1.1.[5:6]',
  '203.0.113.5',
  '7',
  '"q"',
  'h[:1]',
  '2001:db8::1',
];
const endings = ['', '', ' x=1', '\tx="a b" y=', " x='#'", " # it's", '#c', ' x=a\\ b', ' x="a\\" b"', ' x=1#y z'];
const mistakes = [
  '[a b]',
  '[web:other]',
  '[gone:vars]',
  '[web:children]\ngone',
  '[db:children]\nall',
  'a b',
  "a x=it's",
  'a:',
  '---',
  'w[1:]',
  'w[01:3]',
  '[db] ; c',
  'a ; c',
  'a x=\\',
  '[all:vars]\nx',
  '[web',
];

function randomInventory(random) {
  const pick = (items) => items[Math.floor(random() * items.length)];
  const some = (most, make) => Array.from({ length: Math.floor(random() * (most + 1)) }, make);
  const groups = ['web', 'db', 'eu', 'app-1', '10'];
  const hostLines = () => some(3, () => pick(hosts) + pick(endings));
  const sections = [
    ...[...groups, ...some(2, () => pick(['all', 'ungrouped', ...groups]))].map((name) => [
      `[${name}]${pick(['', ' # c'])}`,
      ...hostLines(),
    ]),
    ...some(3, () => [`[${pick(['all', 'top', ...groups])}:children]`, ...some(2, () => pick(groups))]),
    ...some(2, () => [`[${pick(['all', ...groups])}:vars]`, '; c', "v = it's"]),
    random() < 0.3 ? [pick(mistakes)] : [],
  ];
  const shuffled = sections.map((lines) => ({ lines, rank: random() })).sort((a, b) => a.rank - b.rank);
  return ['first', ...hostLines(), ...shuffled.flatMap(({ lines }) => lines)].join(pick(['\n', '\r\n', '\t\n\n ']));
}

function draw(count) {
  const random = seededRandom(seed);
  const cases = Array.from({ length: count }, () => {
    const text = randomInventory(random);
    const { root, ok, value } = translate({ 'hosts.ini': text }, { from: 'hosts.ini' });
    const [file, manifest] = [join(root, 'hosts.ini'), join(root, 'paddock.yml')];
    writeFileSync(manifest, value?.text ?? '');
    const { inventory } = readInventories({ inspect: inspectPath, list: listNames }, [file]);
    const groups = Object.fromEntries(
      ['all', 'ungrouped', ...inventory.groups.keys()].map((name) => [name, inventory.members(name)]),
    );
    return { root, text, file, manifest, groups: ok ? groups : undefined };
  });
  const env = {
    PATH: process.env.PATH,
    HOME: cases[0].root,
    LANG: 'C.UTF-8',
    ANSIBLE_INVENTORY_ANY_UNPARSED_IS_FAILED: '1',
  };
  const options = { env, encoding: 'utf8', stdio: 'pipe', maxBuffer: 64 << 20 };
  const command = execFileSync('sh', ['-c', 'command -v ansible-inventory'], options).trim();
  const [python, ...flags] = /^#!\s*(.*)/u.exec(readFileSync(command, 'utf8'))[1].split(' ');
  const input = JSON.stringify(cases.flatMap(({ file, manifest }) => [[file], [manifest], [manifest, file]]));
  const views = JSON.parse(
    execFileSync(python, [...flags, join(import.meta.dirname, 'describe-groups.py')], { ...options, input }),
  );
  return cases.map((each, index) => ({ ...each, views: views.slice(3 * index, 3 * index + 3) }));
}

function normalize(groups, unordered) {
  return (
    groups &&
    Object.fromEntries(
      Object.entries(groups).map(([name, members]) => [name, unordered.includes(name) ? members.toSorted() : members]),
    )
  );
}

test('the parser, the manifest and the step have the groups of Ansible, or reject what it rejects', () => {
  const cases = draw(isRelease ? 600 : 80);
  for (const {
    text,
    groups,
    views: [original, manifest, step],
  } of cases) {
    const expectOriginal = (actual) =>
      expect(normalize(actual, original?.unordered ?? []), text).toEqual(
        normalize(original?.groups, original?.unordered),
      );
    expectOriginal(groups);
    expectOriginal(step?.groups);
    expect(manifest?.groups.all ?? [], text).toEqual(groups?.all ?? []);
  }
  expect(new Set(cases.map(({ groups }) => groups === undefined)).size).toBe(2);
});
