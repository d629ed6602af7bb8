import { expect, test } from 'vitest';
import { parseManifest } from '../../../../src/core/manifest/inventory.ts';
import { renderSavedManifest } from '../../../../src/core/manifest/render.ts';
import { resolveManifest } from '../../../../src/core/manifest/resolve.ts';
import { MaskedLines } from '../../../../src/core/provision/masking.ts';
import { parseTimeout } from '../../../../src/core/provision/timeout.ts';
import { reasonsOf, resolved, valueOf } from '../../engine/lab.ts';
import { provisioningOf, withSteps } from '../../engine/provision/steps-lab.ts';

const resolve = (text) => resolveManifest(valueOf(parseManifest(text, 'paddock.yml')));

test.each([
  ['run: x', 'missing_field'],
  ['name: a', 'bad_step'],
  ['name: a, run: x, wait: y', 'bad_step'],
  ['name: a, run: ""', 'bad_step'],
  ['name: a, copy: x', 'bad_step'],
  ['name: a, run: x, run_on: control', 'bad_step'],
  ['name: guest settings, run: x', 'bad_step'],
  ['name: vm_packages, run: x', 'bad_step'],
  ['name: a, run: x }, { name: a, run: y', 'bad_step'],
  ['name: a, run: x, timeout: 2d', 'bad_step'],
  ['name: a, run: x, env: { A-B: c }', 'bad_step'],
  ['name: a, run: x, env: { A: { from_env: B, from_file: c } }', 'bad_step'],
  ['name: a, run: x, env: { A: !vault x }', 'tagged_value'],
  ['name: a, run: x, hosts: dbs', 'unknown_step_host'],
  ['name: a, run: x, rerun: change', 'bad_choice'],
  ['name: a, run: x, sduo: true', 'unknown_field'],
])('the step { %s } fails with %s', (step, reason) => {
  expect(reasonsOf(resolve(withSteps([step])))).toEqual([reason]);
});

test.each([
  ['vm_proxy: "http://u:hunter2@proxy:1"', 'bad_setting'],
  ['vm_proxy: "http://a b"', 'bad_setting'],
  ['vm_timezone: ../etc', 'bad_setting'],
  ...['-y', 'foo-', 'lib.*', '"git make"', '"a;b"', 'git=1', '"@tools"', './a', 'a.rpm', '"?installed"', '"a\\n"'].map(
    (name) => [`vm_packages: [${name}]`, 'bad_setting'],
  ),
  ['vm_dns: [ns1]', 'bad_address'],
  ['vm_mtu: 10', 'out_of_range'],
  ['vm_mtu: 9000\n    vm_network: bridge', 'out_of_range'],
])('%s fails with %s', (vars, reason) => {
  const result = resolve(withSteps([], { vars }));
  expect([...new Set(reasonsOf(result))]).toEqual([reason]);
  expect(JSON.stringify(result)).not.toContain('hunter2');
});

test('steps outside all.vars are refused', () => {
  expect(reasonsOf(resolve('all: { hosts: { 10.10.10.10: { vm_provision: [] } } }'))).toEqual(['misplaced_variable']);
});

test.each(['db', '[db-1]', '10.10.10.11', '"db, db-1"'])('hosts: %s selects db-1', (hosts) => {
  expect(resolved(withSteps([`name: a, run: x, hosts: ${hosts}`])).steps[0].nodes).toEqual(['db-1']);
});

test.each([
  ['PATH: "/opt/bin:$PATH"', ['variable_not_expanded']],
  ['PYTHONPATH: "${HOME}/lib"', ['variable_not_expanded']],
  ['FLAGS: "$FLAGS -v"', ['variable_not_expanded']],
  ['PATH: !unsafe "/opt/bin:$PATH"', []],
  ['PATH: /opt/bin, PASSWORD: pa$word', []],
])('%s in env and vm_env gives the notices %j', (variables, notices) => {
  const texts = [
    withSteps([`name: a, run: x, env: { ${variables} }`]),
    withSteps(['name: a, run: x'], { vars: `vm_env: { ${variables} }` }),
  ];
  for (const text of texts) expect(resolved(text).notices.map(({ reason }) => reason)).toEqual(notices);
});

test.each([
  ['"echo ${#a} {{.ID}}"', 'echo ${#a} {{.ID}}', []],
  ['"echo {{ a }}"', 'echo {{ a }}', ['template_not_evaluated']],
  ['!unsafe "echo {{ a }}"', 'echo {{ a }}', []],
  ['true', 'true', []],
])('run: %s stays text', (written, command, notices) => {
  const lab = resolved(withSteps([`name: a, run: ${written}`]));
  expect([lab.steps[0].action.command, lab.notices.map(({ reason }) => reason)]).toEqual([command, notices]);
});

test('the saved manifest has the same steps and settings, with absolute paths', () => {
  const text = (base) =>
    withSteps(
      [
        String.raw`name: a b, run: "x\n'y'", env: { A: 1, B: { from_file: ${base}s } }, retries: 2, rerun: always`,
        `name: c, hosts: db, copy: ${base}conf/, to: ~/x, reboot: true`,
        `name: p, playbook: ${base}site.yml, run_on: control, timeout: 2m`,
      ],
      { vars: `vm_ca_certs: ${base}ca.pem\n    vm_proxy: host\n    vm_mtu: 1400` },
    );
  const essence = ({ steps, nodes }) => [
    steps.map((step) => ({ ...step, at: null })),
    nodes.map(({ settings }) => settings),
  ];
  expect(essence(resolved(renderSavedManifest(resolved(text('')), '/p')))).toEqual(essence(resolved(text('/p/'))));
});

test('a proxy never receives a request for a server address', () => {
  const hosts = { '10.10.10.10': {}, '10.10.10.11': { vm_server_addresses: ['203.0.113.11/24', '2001:db8::11'] } };
  const manifest = JSON.stringify({ all: { vars: { vm_proxy: 'http://proxy.test:3128' }, hosts } });
  const exempt = provisioningOf(manifest, {}).nodes[0].proxyVariables.no_proxy.split(',');
  expect(exempt).toEqual(expect.arrayContaining(['203.0.113.11', '2001:db8::11']));
});

test("a node with vm_host_ports reaches the host's name without its proxy", () => {
  const hosts = { '10.10.10.10': { vm_host_ports: [8000] }, '10.10.10.11': {} };
  const manifest = JSON.stringify({ all: { vars: { vm_proxy: 'http://proxy.test:3128' }, hosts } });
  const lists = provisioningOf(manifest, {}).nodes.map(({ proxyVariables }) => proxyVariables.no_proxy.split(','));
  expect(lists.map((list) => list.includes('host.paddock.internal'))).toEqual([true, false]);
});

test("the host's proxy is rewritten for the guest, exempts the lab, and keeps its password out of the digest", () => {
  const of = (password) =>
    provisioningOf(withSteps([], { vars: 'vm_proxy: host' }), {
      HTTP_PROXY: `u:${password}@localhost:3128`,
      no_proxy: '.corp',
    });
  const { nodes, steps, proxyPasswords } = of('a%40b');
  expect(nodes[0].proxyVariables.http_proxy).toBe('http://u:a%40b@10.0.2.2:3128');
  expect(nodes[0].proxyVariables.NO_PROXY.split(',')).toEqual(expect.arrayContaining(['db-1', '10.10.10.11', '.corp']));
  expect(proxyPasswords).toEqual(['a%40b', 'a@b']);
  expect(steps[0].digests).toEqual(of('other').steps[0].digests);
});

test.each([
  ['90', 90],
  ['10 min', 600],
  ['1h30m', 5400],
  ['1.5H', 5400],
  ['0s', null],
  ['25h', null],
  ['500ms', null],
  ['', null],
])('the timeout %j is %j seconds', (text, seconds) => {
  expect(parseTimeout(text)).toBe(seconds);
});

test.each([1, 3, 5000])('secrets are masked in chunks of %i characters', (size) => {
  const text = `a s"cret b\r\n{"v": "s\\"cret"}\nline two\n${'x'.repeat(16_390)}s"cret${'y'.repeat(20)}`;
  const masked = new MaskedLines(['s"cret', 'line one\nline two']);
  const chunks = text.match(new RegExp(`[^]{1,${size}}`, 'gu'));
  const lines = [...chunks.flatMap((chunk) => masked.add(chunk)), ...masked.end()];
  expect(lines.slice(0, 3)).toEqual(['a *** b', '{"v": "***"}', '***']);
  expect(lines.slice(3).join('')).toMatch(/^x+\*\*\*y{20}$/u);
});
