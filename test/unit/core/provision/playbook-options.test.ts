import { expect, test } from 'vitest';
import { parseManifest } from '../../../../src/core/manifest/inventory.ts';
import { renderSavedManifest } from '../../../../src/core/manifest/render.ts';
import { resolveManifest } from '../../../../src/core/manifest/resolve.ts';
import { addsInventory } from '../../../../src/core/ansible/playbook-arguments.ts';
import { checkSteps } from '../../../../src/engine/provision/preflight.ts';
import { resolved, valueOf } from '../../engine/lab.ts';
import { provisioningOf, withSteps } from '../../engine/provision/steps-lab.ts';

const withOptions = (options) => withSteps([`name: a, playbook: p, ${options}`]);
const stepOf = (options) => provisioningOf(withOptions(options)).steps[2];

test.each([
  ...['[-l, db]', '[-ldb]', '[-vvl, db]', '[--limit=db]', '--lim db', '[--]', `"it's"`, String.raw`'a\'`].map(
    (args) => [`args: ${args}`, 'bad_step'],
  ),
  ['galaxy: requirements.yml', 'bad_step'],
  ['galaxy: []', 'bad_step'],
  ['args: { a: b }', 'wrong_type'],
  ['extra_vars: a=hunter2', 'wrong_type'],
  ['extra_vars: [hunter2]', 'wrong_type'],
  [`run_on: control, extra_vars: { a: ${'hunter2'.repeat(5000)} }`, 'bad_step'],
])('the options in row %# are refused at their line, and no variable is shown', (options, reason) => {
  const result = resolveManifest(valueOf(parseManifest(withOptions(options), 'paddock.yml')));
  expect(result).toMatchObject({ failures: [{ reason, at: { line: 8 } }] });
  expect(JSON.stringify(result)).not.toContain('hunter2');
});

test.each([
  [String.raw`-e 'a=b  c' -e "d=\"\$e\" \f"g\ h ''`, ['-e', 'a=b  c', '-e', String.raw`d="$e" \fg h`, '']],
  ['$HOME ~ * `id` $(id) a;b >c #d', ['$HOME', '~', '*', '`id`', '$(id)', 'a;b', '>c', '#d']],
  [' -v \\\n --list-tasks -tlocal\n', ['-v', '--list-tasks', '-tlocal']],
])('the string %j is split and not expanded', (text, words) => {
  expect(stepOf(`args: ${JSON.stringify(text)}`).args).toEqual(words);
});

test.each([
  ...['-i h', '-ih', '-i=h', '-vbi h', '--inventory h', '--inventory=h', '--inventory-file h'].map((args) => [
    args,
    true,
  ]),
  ...['-tinit', '-e i=1', '--tags i', '--diff'].map((args) => [args, false]),
])('%s adds an inventory: %s', (args, expected) => {
  expect(addsInventory(args.split(' '))).toBe(expected);
});

test.each([
  ['args: []', 'args: [-v]', true],
  ['args: [--tags, a]', 'args: --tags "a"', false],
  ['args: []', 'localhost: true', false],
  ['args: []', 'localhost: false', true],
  ['args: []', 'galaxy: install -r r.yml', true],
  ['args: []', 'extra_vars: {}', false],
  ['extra_vars: { a: [1] }', 'extra_vars: { a: [2] }', true],
  ['extra_vars: { a: 1 }', 'extra_vars: { a: "1" }', true],
  ['extra_vars: { a: b }', 'extra_vars: { "a":   "b" }', false],
])('from %s to %s is an edit: %s', (before, after, isEdit) => {
  expect(stepOf(before).digests.get('meta') !== stepOf(after).digests.get('meta')).toBe(isEdit);
});

test('Jinja gets no warning, and the plan shows the arguments and only the names of the variables', () => {
  const options = 'args: [-e, "x={{ y }}"], extra_vars: { db: { password: hunter2 }, url: "{{ z }}" }';
  expect(resolved(withOptions(options)).notices).toEqual([]);
  expect(stepOf(options).summary).toBe('playbook: p\nargs: ["-e","x={{ y }}"]\nextra_vars: db, url');
});

test('the plan and a saved manifest have localhost and galaxy', () => {
  const saved = renderSavedManifest(resolved(withOptions('localhost: false, galaxy: install -r r.yml')));
  expect(provisioningOf(saved).steps[2].summary).toMatch(/\nlocalhost: false\ngalaxy: \["install","-r","r.yml"\]$/u);
});

test('a saved manifest lacks the variables, and refuses to run the step without them', async () => {
  const saved = renderSavedManifest(resolved(withOptions('args: -v, extra_vars: { password: hunter2 }')));
  expect(saved).not.toContain('hunter2');
  const provisioning = provisioningOf(saved);
  expect(provisioning.steps[2].args).toEqual(['-v']);
  const ports = { stepHost: { requireAnsible: () => ({ ok: true }) } };
  expect(await checkSteps(ports, provisioning, [])).toMatchObject({ ok: true });
  expect(await checkSteps(ports, provisioning, [{ step: 'a', node: 'meta' }])).toMatchObject({
    failures: [{ reason: 'secret_missing', variable: 'extra_vars' }],
  });
});
