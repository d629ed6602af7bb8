import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { renderSavedManifest } from '../../../../src/core/manifest/render.ts';
import { AllowList } from '../../../../src/core/network/destinations.ts';
import { renderControlLab } from '../../../../src/core/ansible/playbook-lab.ts';
import { ReportReader } from '../../../../src/core/ansible/playbook-report.ts';
import { describeRehearsal } from '../../../../src/core/ansible/rehearsal-report.ts';
import { fitToTerminal } from '../../../../src/core/base/wrap.ts';
import { reasonsOf, valueOf } from '../../engine/lab.ts';
import { readText } from '../manifest/resolve-text.ts';

const withVars = (lines) => readText(`all:\n  hosts: { 10.10.10.10: {} }\n  vars:\n${lines}`);
const withOptions = (value) => withVars(`    vm_ansible: ${value}`);

test.each([
  ['{}', undefined],
  ['{ local_tasks: No, skip: false }', { localTasks: [] }],
  ['{ local_tasks: "yes" }', { localTasks: true }],
  ['{ real_vaults: yes }', { realVaults: true }],
  ['{ real_vaults: /vars/*.yml }', { realVaults: ['/vars/*.yml'] }],
  ['{ local_tasks: [no, 5] }', { localTasks: ['no', '5'] }],
  ['{ skip: "Tell {{ team }}, now", overrides: /lab }', { skip: ['Tell {{ team }}, now'], overrides: '/lab' }],
])('vm_ansible: %s is saved, and changes no spec', (value, expected) => {
  const lab = valueOf(withOptions(value));
  expect([lab.ansible, valueOf(readText(renderSavedManifest(lab))).ansible]).toEqual([expected, expected]);
  expect(lab.nodes).toEqual(valueOf(withVars('    other: 1')).nodes);
});

test.each([
  'false',
  '{ local_tasks: }',
  '{ skip: true }',
  '{ real_vaults: [a: b] }',
  '{ skip: [role: task] }',
  '{ skip: [""] }',
])('vm_ansible: %s is refused', (value) => {
  expect(reasonsOf(withOptions(value))).toEqual(['wrong_type']);
});

test('a misspelled or misplaced setting is an error', () => {
  expect(withOptions('{ local-task: no }').failures).toMatchObject([{ nearest: 'local_tasks' }]);
  expect(reasonsOf(readText('all: { hosts: { 10.10.10.10: { vm_ansible: {} } } }'))).toEqual(['misplaced_variable']);
});

test('the rules for downloads decide as the gateway does', () => {
  const entries = ['packages', '*.a.test', 'b.test:8443', 'mirror.*', '10.0.2.4:81', '192.0.2.0/24'];
  const internet = new Map(Object.entries({ a: entries, b: true, c: false, d: entries }));
  const hosts = [...internet.keys()].map((hostKey) => ({ hostKey, address: hostKey, connection: null }));
  const lab = parse(renderControlLab({ hosts, policy: { localTasks: [], internet } }, null)['lab.yml']);
  const [rules, ...others] = lab.downloadRules;
  expect(lab.nodes.map(({ downloads }) => downloads)).toEqual([0, 1, 2, 0]);
  expect(others).toEqual([true, []]);
  expect(rules.slice(-2)).toEqual([
    { network: '127.0.0.1/32', ports: [81] },
    { network: '192.0.2.0/24', ports: null },
  ]);
  for (const host of 'a.test x.y.a.test b.test bxtest mirror.test mirror.s3.test pypi.org pypi.org.test'.split(' ')) {
    for (const port of [443, 8443]) {
      const isAllowed = rules.some(
        ({ name, ports }) => name && ports.includes(port) && RegExp(`^(?:${name})$`).test(host),
      );
      expect(isAllowed, `${host}:${port}`).toBe(new AllowList(entries).allowsName(host, port));
    }
  }
});

test.each([30, 200])('the suggested lines keep all names when pasted from %i columns', (columns) => {
  const names = [
    'no',
    'a: "b" # c\\',
    'Tell {{ team }}',
    '\u001b[2J\u009b\u202e\nx',
    'wide  gaps   in  a  very  long  name',
  ];
  const reader = new ReportReader();
  const common = { kind: 'skipped', role: null, file: 'site.yml', line: 1, host: 'a', detail: null };
  const report = (reason, task) =>
    reader.read(`paddock-report: ${JSON.stringify({ ...common, reason, task, allow: task })}`);
  for (const name of names) report('local', name);
  report('download', 'b.test:81');
  const policy = {
    localTasks: ['old'],
    skip: ['x*'],
    overridesAsWritten: 'lab/',
    internet: new Map([['a', ['a.test']]]),
  };
  const lines = describeRehearsal(reader.finish([]), policy);
  expect(lines.join('')).not.toMatch(/[\p{Cc}\u202e]/u);
  const pasted = lines.slice(lines.indexOf('    vm_ansible:')).filter((line) => line.startsWith(' '));
  const lab = valueOf(withVars(fitToTerminal(pasted.join('\n'), { isTTY: true, columns })));
  expect(lab.ansible).toEqual({ localTasks: ['old', ...names], skip: ['x*'], overrides: 'lab/' });
  expect(lab.nodes[0].spec.destinations).toEqual(['a.test', 'b.test:81']);
});
