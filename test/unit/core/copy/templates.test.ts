import { describe, expect, test } from 'vitest';
import { isDescribedBy, templateId, templateKey } from '../../../../src/core/copy/template-key.ts';
import { chooseTemplate, findCacheObstacle } from '../../../../src/core/copy/templates.ts';
import { desiredFromManifest } from '../../../../src/core/plan/desired.ts';
import { emptyState } from '../../../../src/core/state/model.ts';
import { allowedProvisionSteps } from '../../../../src/engine/converge/provision.ts';
import { sha256 } from '../../../fakes/model-ports.ts';
import { resolved } from '../../engine/lab.ts';
import { provisioningOf, withSteps } from '../../engine/provision/steps-lab.ts';

const steps = ['name: a, run: one', 'name: b, hosts: db, script: b.sh', 'name: c, hosts: meta, run: three'];
const manifest = withSteps(steps);

function keyOf(text, { imageDigest = 'sha256:1', firmware = 'bios', env = {}, digests = {}, ...changes } = {}) {
  const { envelope, runtime, nodes } = desiredFromManifest(resolved(text), { appliedControl: null, sha256 });
  const provisioning = provisioningOf(text, env);
  const source = {
    ...{ envelope, runtime, groups: provisioning.groups },
    steps: allowedProvisionSteps({ command: 'up', wait: true, provisioning }),
    nodes: nodes.map(({ spec }) => ({ spec, imageDigest, firmware })),
    host: { 'the QEMU version': '7.2' },
    secrets: new Map(),
    inheritedSecrets: new Map(),
    playbooks: new Map(),
    shares: [],
    shareIdentities: new Map(),
    ...changes,
  };
  return templateKey(source, { sha256, digestSecret: (secret, salt) => sha256(secret + salt), ...digests });
}

function template(id, key, problem = null) {
  return {
    id,
    directory: `/${id}`,
    problem,
    record: { key, frozen: { nodes: [] }, createdAt: '2026-01-01T00:00:00.000Z' },
  };
}

const choose = (stored, wanted) => chooseTemplate([template('t', stored)], wanted);

describe('a template matches', () => {
  test.each([
    ['the same manifest', manifest],
    [
      'other forwards and protection',
      manifest.replace('nodename: meta', '$&, vm_ports: ["8080:80"], vm_protect: true'),
    ],
    ['other limits', manifest.replace('run: one', '$&, timeout: 5s, retries: 3, rerun: always')],
    ['an unrelated variable', withSteps(steps, { vars: 'pg_version: 17' })],
    ['vm_cache', withSteps(steps, { vars: 'vm_cache: true' })],
    ['a manual step', withSteps(['name: m, run: reset, manual: true', ...steps])],
    ['options with their defaults', manifest.replace('run: one', '$&, args: [], login: no, serial: no, become: no')],
    ['an added last step', withSteps([...steps, 'name: d, run: four'])],
  ])('%s', (_name, text) => {
    expect(choose(keyOf(manifest), keyOf(text))).toMatchObject({ id: 't' });
  });
});

describe('a template misses', () => {
  const [a, b, c] = steps;
  test.each([
    ['more memory', keyOf(manifest.replace('256MiB', '512MiB')), 'nodes_changed', 'vm_mem of meta'],
    ['another node', keyOf(withSteps(steps, { dbNodes: 2 })), 'nodes_changed', 'the list of nodes'],
    ['another group', keyOf(`${manifest}    web: { hosts: { 10.10.10.10: {} } }\n`), 'nodes_changed', 'the groups'],
    ['a new image file', keyOf(manifest, { imageDigest: 'sha256:2' }), 'image_changed', 'meta'],
    ['another firmware', keyOf(manifest, { firmware: 'uefi' }), 'image_changed', 'firmware (--boot)'],
    ['another user', keyOf(withSteps(steps, { vars: 'node_admin_uid: 1234' })), 'nodes_changed', 'node_admin_uid'],
    ['another QEMU', keyOf(manifest, { host: { 'the QEMU version': '10.0' } }), 'host_changed', 'QEMU'],
    ['an edited command', keyOf(manifest.replace('three', 'four')), 'step_changed', 'step c'],
    ['an edited script', keyOf(manifest.replace('b.sh', 'other.sh')), 'step_changed', 'step b'],
    ['an added reboot', keyOf(manifest.replace('run: one', '$&, reboot: true')), 'step_changed', 'step a'],
    ['a step on more nodes', keyOf(manifest.replace('hosts: meta, ', '')), 'step_changed', 'step c'],
    ['a removed step', keyOf(withSteps([a, b])), 'step_changed', 'step c'],
    ['another order across nodes', keyOf(withSteps([a, c, b])), 'step_changed', 'step b'],
    ['args', keyOf(manifest.replace('script: b.sh', '$&, args: [x]')), 'step_changed', 'step b'],
    ['login', keyOf(manifest.replace('script: b.sh', '$&, login: true')), 'step_changed', 'step b'],
    ['serial', keyOf(manifest.replace('run: one', '$&, serial: true')), 'step_changed', 'step a'],
    ['vm_env', keyOf(manifest.replace('nodename: db-1', '$&, vm_env: { A: 1 }')), 'step_changed', 'step a'],
    ['a guest setting', keyOf(withSteps(steps, { vars: 'vm_mtu: 9000' })), 'step_changed', 'guest settings'],
    ['other node names', keyOf(manifest.replaceAll(/meta|db-1/gu, '$&x')), 'no_template', ''],
  ])('%s', (_name, wanted, reason, subject) => {
    expect(choose(keyOf(manifest), wanted)).toEqual({ reason, message: expect.stringContaining(subject) });
  });
});

describe('a miss names', () => {
  const edit = (step, from, to) => [step, step.replace(from, to)].map((each) => keyOf(withSteps([`name: a, ${each}`])));
  const withVars = (...vars) => vars.map((each) => keyOf(withSteps(['name: a, run: x'], { vars: each })));
  const withSecrets = (...values) => values.map((each) => keyOf(manifest, { secrets: new Map([['a', each]]) }));
  const many = Object.fromEntries(Array.from({ length: 20 }, (_, index) => [`S${index + 10}`, 'x']));
  test.each([
    ['run', edit('run: x', 'x', 'y')],
    ['args, sudo', edit('script: s.sh, args: [x]', '[x]', '[y], sudo: true')],
    ['hosts', edit('run: x, hosts: db', 'db', 'meta')],
    ['reboot', edit('run: x, reboot: no', 'no', 'yes')],
    ['serial', edit('run: x, serial: no', 'no', 'yes')],
    ['to, mode', edit('copy: f, to: /a', '/a', '/b, mode: 600')],
    ['env B', edit('run: x, env: { A: 1, B: 2 }', '2', '3')],
    ['env B added, env A removed', edit('run: x, env: { A: 1 }', 'A', 'B')],
    [
      'env A, env B, env C and 1 more',
      edit('run: x, env: { A: 1, B: 1, C: 1, D: 1 }', 'A: 1, B: 1, C: 1, D: 1', 'A: 2, B: 2, C: 2, D: 2'),
    ],
    ['extra_vars db', edit('playbook: p.yml, extra_vars: { a: 1, db: { users: [x] }, z: 1 }', '[x]', '[y]')],
    ['vm_env B', withVars('vm_env: { A: 1, B: 1 }', 'vm_env: { A: 1, B: 2 }')],
    ['vm_mtu', withVars('vm_timezone: UTC', 'vm_timezone: UTC\n    vm_mtu: 9000')],
    ['secret B', withSecrets({ A: 'x', B: 'x' }, { B: 'y', A: 'x' })],
    ['further variables or secrets', withSecrets(many, { ...many, S29: 'y' })],
  ])('%s', (names, [stored, wanted]) => {
    expect(choose(stored, wanted).message).toContain(` changed (${names}) since`);
  });
});

test('a miss escapes the control characters of a file name', () => {
  const withFile = (digest) => {
    const declared = [{ name: 'roles', digest, entries: [{ name: 'a\nb', digest }] }];
    return keyOf(playbook, { playbooks: new Map([['p', { declared, confidential: [] }]]) });
  };
  expect(choose(withFile('1'), withFile('2')).message).toContain(String.raw`(roles/a\nb)`);
});

test('only the slow digest sees a secret or the value of an extra variable, once for all steps', () => {
  const text = withSteps([...steps, 'name: p, playbook: p.yml, extra_vars: { password: hunter3 }']);
  const secrets = new Map(['a', 'b'].map((name) => [name, { PASSWORD: 'hunter2' }]));
  const seen = { fast: [], slow: [] };
  const record = (list) => (value) => {
    list.push(value);
    return sha256(value);
  };
  keyOf(text, { secrets, digests: { sha256: record(seen.fast), digestSecret: record(seen.slow) } });
  expect(seen.fast.join()).not.toContain('hunter');
  expect(seen.slow).toEqual([expect.stringContaining('hunter2'), expect.stringContaining('hunter3')]);
});

test('the name of a script is no part of a match or of the ID', () => {
  const key = keyOf(manifest);
  const moved = { ...key, steps: key.steps.map((step) => ({ ...step, parts: [{ name: 'moved.sh', digest: '1' }] })) };
  expect(choose(key, moved)).toMatchObject({ id: 't' });
  expect(templateId(moved, sha256)).toBe(templateId(key, sha256));
});

test('a template of Paddock 0.3 misses, because its key has no format', () => {
  const key = keyOf(manifest);
  const released = {
    ...key,
    inputs: key.inputs.filter(({ name }) => name !== 'the template format' && name !== 'node_admin_uid'),
  };
  expect(choose(released, key)).toMatchObject({ reason: 'host_changed' });
});

test('the longest intact prefix is chosen', () => {
  const prefix = (count) => keyOf(withSteps(steps.slice(0, count)));
  const edited = template('edited', keyOf(manifest.replace('three', 'four')));
  const templates = [template('0', prefix(0)), edited, template('2', prefix(2)), template('1', prefix(1))];
  expect(chooseTemplate(templates, prefix(3))).toMatchObject({ id: '2' });
  const damaged = template('3', prefix(3), 'a file is missing');
  expect(chooseTemplate([damaged, ...templates], prefix(3))).toMatchObject({ id: '2' });
  expect(chooseTemplate([damaged, edited], prefix(3))).toMatchObject({ reason: 'template_unusable' });
  expect(chooseTemplate([{ ...damaged, record: null }], prefix(3))).toMatchObject({ reason: 'no_template' });
});

test('a changed secret is explained by the template that differs in nothing else', () => {
  const keyWith = (text, value) =>
    keyOf(text, { inheritedSecrets: new Map([['a', new Map([['db-1', { PASSWORD: value }]])]]) });
  const edited = template('edited', keyWith(manifest.replace('run: one', 'run: other'), 'old'));
  const templates = [edited, template('same', keyWith(manifest, 'old'))];
  expect(chooseTemplate(templates, keyWith(manifest, 'new'))).toMatchObject({ reason: 'secret_changed' });
});

const playbook = withSteps(['name: p, playbook: site.yml, inputs: [roles]']);
function withInputs(digests, inventory) {
  const declared = digests.map((digest) => ({ name: 'roles', digest }));
  const confidential = [{ name: 'the manifest', digest: inventory }];
  return keyOf(playbook, { playbooks: new Map([['p', { declared, confidential }]]) });
}

test.each([
  ['a secret', (value) => keyOf(manifest, { secrets: new Map([['b', { PASSWORD: value }]]) })],
  [
    'a secret of one node',
    (value) => keyOf(manifest, { inheritedSecrets: new Map([['a', new Map([['db-1', { PASSWORD: value }]])]]) }),
  ],
  [
    'a proxy password',
    (value) => keyOf(withSteps(steps, { vars: 'vm_proxy: host' }), { env: { http_proxy: `http://u:${value}@p:1` } }),
  ],
  ['the inventory of a playbook', (value) => withInputs(['1'], value)],
])('%s must match, but is in neither the key nor the ID', (_name, keyWith) => {
  const key = keyWith('hunter2');
  expect(choose(key, keyWith('hunter2'))).toMatchObject({ id: 't' });
  expect(choose(key, keyWith('hunter3'))).toMatchObject({ reason: 'secret_changed' });
  expect(JSON.stringify(key)).not.toContain('hunter2');
  expect(templateId(key, sha256)).toBe(templateId(keyWith('hunter3'), sha256));
});

test('a playbook matches only with the same declared inputs', () => {
  expect(choose(withInputs(['1'], ''), withInputs(['2'], ''))).toMatchObject({ reason: 'step_changed' });
  expect(choose(withInputs([], ''), keyOf(playbook))).toMatchObject({ reason: 'step_changed' });
});

test('only a playbook has inputs', () => {
  expect(resolved(playbook.replace('[roles]', 'roles')).steps).toMatchObject([{ inputs: ['roles'] }]);
  expect(() => resolved(withSteps(['name: a, run: x, inputs: [roles]']))).toThrow('bad_step');
});

describe('a frozen lab', () => {
  const text = withSteps(['name: a, run: one']);
  const key = keyOf(text);
  const done = { step: 'a', digest: key.steps[0].nodes[0].digest, status: 'done' };
  const frozen = (changes) => ({
    nodes: desiredFromManifest(resolved(text), { appliedControl: null, sha256 }).nodes.map((applied, index) => ({
      ...{
        applied,
        image: { digest: 'sha256:1' },
        machine: { firmware: 'bios' },
        memory: {},
        provisioning: { results: [done] },
      },
      ...(index === 1 && changes),
    })),
  });

  test('is described by the key that it was built from', () => {
    expect(isDescribedBy(frozen({}), key)).toBe(true);
  });

  test.each([
    ['a stopped node', { memory: null }],
    ['another image', { image: { digest: 'sha256:2' } }],
    ['another firmware', { machine: { firmware: 'uefi' } }],
    ['a pending step', { provisioning: undefined }],
    ['a failed step', { provisioning: { results: [{ ...done, status: 'failed' }] } }],
    ['a running step', { provisioning: { results: [done], attempt: {} } }],
    ['a further step', { provisioning: { results: [done, { ...done, step: 'b' }] } }],
  ])('is not described by it with %s', (_name, changes) => {
    expect(isDescribedBy(frozen(changes), key)).toBe(false);
  });
});

const empty = emptyState('test');

test.each([
  [undefined, null, {}],
  [undefined, { ...empty, nodes: { meta: { name: 'meta', phase: 'destroyed' } } }, { scope: ['db-1', 'meta'] }],
  ['lab_has_nodes', { ...empty, nodes: { meta: { name: 'meta', phase: 'creating' } } }, {}],
  ['retained_disk', { ...empty, retained: [{ node: 'other', path: '/data' }] }, {}],
  ['node_selection', null, { scope: ['meta'] }],
  ['no_wait', null, { wait: false }],
  [undefined, null, { desired: resolved(withSteps([], { vars: 'vm_shares: [{ host: /srv, guest: /srv }]' })) }],
  ['bridge', null, { desired: resolved(withSteps([], { vars: 'vm_network: bridge' })) }],
])('the obstacle to caching is %s', (reason, state, changes) => {
  const request = { desired: resolved(manifest), scope: null, wait: true, ...changes };
  expect(findCacheObstacle(state, request)?.reason).toBe(reason);
});
