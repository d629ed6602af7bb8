/** @module-tag root */
// The servers' own logs show what a node reaches.
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { download, printRoute, throughGateway, throughManagement } from '../../../lab/network/default-route.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { dnsQuery, openOutside, withOutsideResolver } from '../../../lab/network/outside.ts';
import { spawnCommand } from '../../../lab/run-command.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const manifest = ({ internet = true, route = '' }) => `all:
  vars:
    vm_image: local-mini
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_disks: []
    vm_provision: [{ name: mark, run: echo ran >>mark }]
  hosts:
    10.10.10.10: { nodename: box, vm_internet: ${internet}, vm_ports: [22, 7000/udp], ${route} }
`;

let lab: Lab;
let outside: Awaited<ReturnType<typeof openOutside>>;
const box = (of: Lab) => (script) => of.guest('box', script, { sudo: true });
const edit = (options) => writeFileSync(lab.manifest, manifest(options));
const onNetwork = (...argv) => spawnCommand([...lab.enterNetwork, ...argv], { cwd: '/', env: lab.env }).finished;

async function expectClosed(of = lab) {
  await outside.expectClosed(box(of));
  expect((await of.json('status box')).nodes[0].internet).toBe(false);
}

async function expectOnlyIpv4Route(route = throughGateway(), error = 'No route to host') {
  expect(await box(lab)(printRoute)).toMatch(route);
  expect(await box(lab)(`${download()} 2>&1 || :`)).toContain(error);
  expect(await box(lab)('ip -6 route')).not.toContain('default');
}

withRealQemu(() => {
  beforeAll(async () => {
    const plain = openLab({ manifest: manifest({}), isolateNetwork: true });
    const under = withOutsideResolver(plain.folder);
    lab = plain.with({ under, timeoutMs: 400_000 });
    outside = await openOutside(lab.enterNetwork);
  });
  afterAll(async () => {
    outside.stop();
    await lab.close();
  });

  test('an open node reaches the outside, also once the manifest closes it', async () => {
    await lab.check('up');
    await lab.check('snapshot save open');
    edit({ internet: false });
    expect((await lab.runJson('up')).json.reason).toBe('reload_required');
    expect((await lab.json('status')).nodes[0]).not.toHaveProperty('internet');
    await outside.expectFiltered(box(lab));
  });

  test('reload closes it and keeps its disk', async () => {
    await lab.check('reload');
    await expectOnlyIpv4Route();
    await expectClosed();
    expect(await lab.guest('box', 'cat mark')).toBe('ran\n');
  });

  test('the name server of its open boot, which a guest may still use, answers that a name is unknown', async () => {
    const query = `exec 3<>/dev/udp/10.0.2.3/53; printf "${dnsQuery('probe')}" >&3; head -c 4 <&3`;
    expect(await box(lab)(`timeout 60 bash -c '${query}' | od -An -tx1`)).toContain('00 01 81 83');
  });

  test('cp and forwards work, and a UDP forward delivers', async () => {
    await lab.check(['cp', lab.manifest, 'box:copy']);
    expect(await lab.guest('box', 'cat copy')).toContain('vm_internet: false');
    const port = (guest) => lab.output(['port', 'box', guest], { trim: true });
    const banner = await onNetwork('bash', '-c', 'head -1 </dev/tcp/127.0.0.1/$0', await port('22'));
    expect(banner.stdout).toContain('SSH-2.0');
    const unbound = async () => Number(await lab.guest('box', `awk '/^Udp: [0-9]/ { print $3 }' /proc/net/snmp`));
    const before = await unbound();
    await onNetwork('bash', '-c', 'echo x >/dev/udp/127.0.0.1/$0', await port('7000/udp'));
    expect(await unbound()).toBe(before + 1);
  });

  test('a restore of an open snapshot keeps it closed', async () => {
    await lab.check('snapshot restore open --yes');
    await expectOnlyIpv4Route();
    await expectClosed();
  });

  test('reload opens it again, and import --no-internet closes a copy of that', async () => {
    edit({});
    await lab.check('reload');
    await outside.expectFiltered(box(lab));
    await lab.check('export lab.tar.gz');
    await lab.check('stop');
    const [imported, before] = [lab.named('imported'), outside.lines.length];
    await imported.check('import lab.tar.gz --no-internet');
    await expectClosed(imported);
    expect(outside.lines.slice(before)).toEqual([]);
    await imported.check('purge --yes');
  });

  test('with vm_default_route: management, reload and a restore of an open snapshot close it too', async () => {
    const route = 'vm_default_route: management';
    edit({ route });
    await lab.check('reload');
    await lab.check('up');
    await lab.check('snapshot save unfiltered');
    await outside.expectOpen(box(lab));
    edit({ route, internet: false });
    for (const command of ['reload', 'snapshot restore unfiltered --yes']) {
      await lab.check(command);
      await expectOnlyIpv4Route(throughManagement, 'Connection refused');
      await expectClosed();
    }
  });
});
