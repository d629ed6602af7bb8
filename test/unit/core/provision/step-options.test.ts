import { describe, expect, test } from 'vitest';
import { parseManifest } from '../../../../src/core/manifest/inventory.ts';
import { renderSavedManifest } from '../../../../src/core/manifest/render.ts';
import { resolveManifest } from '../../../../src/core/manifest/resolve.ts';
import { variables } from '../../../../src/core/manifest/variables.ts';
import { reasonsOf, resolved, valueOf } from '../../engine/lab.ts';
import { provisioningOf, withSteps } from '../../engine/provision/steps-lab.ts';

const resolve = (text) => resolveManifest(valueOf(parseManifest(text, 'paddock.yml')));
const stepOf = (step) => resolved(withSteps([`name: a, ${step}`], { dbNodes: 2 })).steps[0];
const digestsOf = (text) => Object.fromEntries(provisioningOf(text).steps[2].digests);

test.each([
  ['copy: f, to: g, args: [x]', 'bad_step'],
  ['playbook: p, login: true', 'bad_step'],
  ['run: x, exclude: [y]', 'bad_step'],
  ['run: x, mode: 644', 'bad_step'],
  ['run: x, owner: app', 'bad_step'],
  ['run: x, args: "it\'s"', 'bad_step'],
  ['run: x, args: "a; b"', 'bad_step'],
  ['run: x, args: "a >log"', 'bad_step'],
  ['run: x, args: "a #b"', 'bad_step'],
  ['run: x, args: [[a]]', 'wrong_type'],
  ['run: x, args: { a: b }', 'wrong_type'],
  ['run: x, args: null', 'wrong_type'],
  ['run: x, serial: 2', 'wrong_type'],
  ['run: x, manual: true, rerun: always', 'bad_step'],
  ['run: x, sudo: true, become: false', 'bad_step'],
  ['run: x, hosts: "all:!dbs"', 'unknown_step_host'],
  ['run: x, hosts: "all:!"', 'unknown_step_host'],
  ['run: x, hosts: ""', 'unknown_step_host'],
  ['run: x, hosts: [all, !db ]', 'bad_step'],
  ['run: x, hosts: [all, &db ]', 'bad_step'],
  ['copy: f, to: g, mode: 648', 'bad_step'],
  ['copy: f, to: g, mode: u+x', 'bad_step'],
  ['copy: f, to: g, owner: "-R"', 'bad_step'],
  ['copy: f, to: g, owner: "a:b:c"', 'bad_step'],
  ['copy: f, to: g, exclude: [""]', 'bad_step'],
  ['copy: f, to: g, exclude: [../x]', 'bad_step'],
])('the step { %s } fails with %s at its line', (step, reason) => {
  expect(resolve(withSteps([`name: a, ${step}`]))).toMatchObject({ failures: [{ reason, at: { line: 8 } }] });
});

test.each([
  ['"all:!db"', ['meta']],
  ['"!db-1"', ['meta', 'db-2']],
  ['"&db"', ['db-1', 'db-2']],
  ['"!db-1:db"', ['db-2']],
  ['"meta, db-2, &db"', ['db-2']],
  ['"meta:&db"', []],
  ['"db-2,"', ['db-2']],
  ['["!db-2", "db:meta", "&all"]', ['meta', 'db-1']],
  ['[]', []],
])('hosts: %s selects %j', (hosts, nodes) => {
  expect(stepOf(`run: x, hosts: ${hosts}`).nodes).toEqual(nodes);
});

test.each(['0644', '"644"', '644', '"0644"', '0o644'])('mode: %s is octal', (mode) => {
  expect(stepOf(`copy: f, to: g, mode: ${mode}`).action.fileMode).toBe(0o644);
});

test.each([
  ['[007, yes, "", "a b", $X]', ['007', 'yes', '', 'a b', '$X']],
  ['5', '5'],
  [String.raw`" a\n 'b  ;' c#d $(id -u)\n"`, "a 'b  ;' c#d $(id -u)"],
  ['""', undefined],
])('args: %s', (written, args) => {
  expect(stepOf(`script: s, args: ${written}`).args).toEqual(args);
});

test.each([
  ['run: x, become: yes', true],
  ['run: x, become: yes, sudo: true', true],
  ['copy: f, to: /etc/f, become: no', false],
  ['copy: f, to: f, owner: app', true],
])('{ %s } has sudo: %s', (step, sudo) => {
  expect(stepOf(step).sudo).toBe(sudo);
});

test.each([
  ['script: s', 'args: [a]', true],
  ['run: x', 'args: a', true],
  ['script: s', 'login: true', true],
  ['copy: f, to: /f', 'mode: 600', true],
  ['copy: f, to: /f', 'owner: app', true],
  ['script: s', 'args: [], login: false, become: false', false],
  ['script: s', 'serial: true, manual: true', false],
])('{ %s } with %s is an edit: %s', (step, option, isEdit) => {
  const [before, after] = [step, `${step}, ${option}`].map((each) => digestsOf(withSteps([`name: a, ${each}`])).meta);
  expect(after !== before).toBe(isEdit);
});

test('the JSON Schema accepts the options', () => {
  const shell = { name: 'a', script: 's', args: ['x', 1], login: true, serial: 'yes', manual: true, become: true };
  const copy = { name: 'b', copy: 'd', to: 'e', exclude: '.git', mode: 644, owner: 'app:staff' };
  const steps = [shell, copy, { ...copy, mode: '0644' }, { ...copy, mode: 'u+x' }];
  const schema = variables.vm_provision.schema();
  expect(steps.map((step) => schema.safeParse(step).success)).toEqual([true, true, true, false]);
});

describe('vm_env', () => {
  const inventory = (step, other = 'OTHER: 1') => `all:
  vars:
    vm_env: { A: all, B: all, C: all }
    vm_provision: [{ name: a, ${step} }]
  hosts:
    10.10.10.10: { nodename: meta }
  children:
    db:
      vars: { vm_env: { B: hunter2, C: db } }
      hosts: { 10.10.10.11: { nodename: db-1, vm_env: { C: { from_file: /secret } } } }
    other:
      vars: { vm_env: { ${other} } }
      hosts: { 10.10.10.11: {} }
`;

  test('is merged by name, from all to the host', () => {
    expect(resolved(inventory('run: x')).nodes.map(({ env }) => env)).toEqual([
      { A: 'all', B: 'all', C: 'all' },
      { A: 'all', B: 'hunter2', C: { fromFile: '/secret' }, OTHER: '1' },
    ]);
  });

  test('refuses groups of equal rank that disagree, unless the host decides, and shows no value', () => {
    const result = resolve(inventory('run: x', 'B: other'));
    expect(reasonsOf(result)).toEqual(['group_conflict']);
    expect(JSON.stringify(result)).not.toContain('hunter2');
    expect(resolve(inventory('run: x', 'C: other')).ok).toBe(true);
  });

  test.each([
    ['run: x', ['db-1']],
    ['wait: x', ['db-1']],
    ['run: x, env: { OTHER: step }', []],
    ['copy: f, to: g', []],
    ['playbook: p', []],
  ])('an edit for db-1 changes the digest of { %s } on %j', (step, nodes) => {
    const [before, after] = [digestsOf(inventory(step)), digestsOf(inventory(step, 'OTHER: 2'))];
    expect(Object.keys(before).filter((node) => before[node] !== after[node])).toEqual(nodes);
  });

  test.each([
    'script: /s, args: [a b, "007"], login: true, serial: true, manual: true, hosts: "!db"',
    String.raw`run: x, args: "'a\nb' $C"`,
    'run: x, env: { "ON": 1, "null": 2, "Y": 3 }',
    'copy: /d/, to: e, exclude: ["*.log", "!a.log"], mode: 044, owner: 1000',
  ])('survives in the saved manifest, with { %s }', (step) => {
    const essence = ({ steps, nodes }) => [{ ...steps[0], at: null }, nodes.map(({ env }) => env)];
    const lab = resolved(inventory(step));
    expect(essence(resolved(renderSavedManifest(lab)))).toEqual(essence(lab));
  });
});
