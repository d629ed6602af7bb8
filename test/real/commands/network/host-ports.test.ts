/** @module-tag root */
// The servers' own logs show which ports of the host's loopback interface a node reaches.
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { download, downloadByProxy, expectGateway } from '../../../lab/network/default-route.ts';
import { openOutside, withOutsideResolver } from '../../../lab/network/outside.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: '256MiB', vm_disk: '1GiB', vm_disks: [] };

function manifest({ box = {}, peer, steps = [] }: { box?: object; peer?: object; steps?: object[] }) {
  const hosts = {
    '10.10.10.10': { nodename: 'box', ...box },
    ...(peer && { '10.10.10.11': { nodename: 'peer', ...peer } }),
  };
  return JSON.stringify({ all: { vars: { ...vars, vm_provision: steps }, hosts } });
}

const hostNames = ['10.0.2.2', 'host.paddock.internal'];
const allPorts = ['8080/tcp', '3128/tcp', '9000/udp'];
/** Prints the reply or the error for each port. */
const callPorts = (host: string) => `
for port in 8080 3128; do
  echo $(timeout 60 bash -c 'exec 3<>/dev/tcp/${host}/$0 && printf "GET /file HTTP/1.0\\r\\n\\r\\n" >&3 && tail -n 1 <&3' $port 2>&1)
done
echo $(timeout 60 bash -c 'exec 3<>/dev/udp/${host}/9000 && echo ok >&3 && dd bs=3 count=1 status=none <&3' 2>&1)`;

let lab: Lab;
let outside: Awaited<ReturnType<typeof openOutside>>;
const rootOn = (node: string) => (script: string) => lab.guest(node, script, { sudo: true });
const edit = (nodes) => writeFileSync(lab.manifest, manifest(nodes));
const refusals = async (node: string) =>
  (await lab.json(`logs ${node} --source network`)).refused.map((each) => `${each.protocol} ${each.destination}`);

async function upWithoutRestart(nodes) {
  const vms = lab.vms();
  edit(nodes);
  await lab.check('up');
  expect(lab.vms()).toEqual(expect.arrayContaining(vms));
}

/** Any other port must fail with a network error, because a timeout would not show that the guest had tried. */
async function expectOpenPorts(node: string, open: readonly string[]) {
  const refused = expect.stringMatching(/Connection refused|No route to host|Network is unreachable/u);
  const replies = allPorts.map((port) => (open.includes(port) ? 'ok' : refused));
  const output = await lab.guest(node, hostNames.map(callPorts).join(''), { trim: true });
  expect(output.split('\n')).toEqual(hostNames.flatMap(() => replies));
}

withRealQemu(() => {
  beforeAll(async () => {
    const plain = openLab({ manifest: manifest({}), isolateNetwork: true });
    lab = plain.with({ under: withOutsideResolver(plain.folder, 'search other.test corp.test\n'), timeoutMs: 400_000 });
    outside = await openOutside(lab.enterNetwork);
    await lab.check('up');
  });
  afterAll(async () => {
    outside.stop();
    await lab.close();
  });

  test("a node without settings downloads from its inventory address, and uses the host's search list", async () => {
    await expectGateway(rootOn('box'));
    expect(await lab.guest('box', `${download('outside.corp.test')}; ${download('outside')}`)).toBe('ok\nok\n');
    expect(await refusals('box')).toEqual([]);
  });

  test('it reaches no loopback port, and the log has the refusals', async () => {
    await expectOpenPorts('box', []);
    expect((await refusals('box')).sort()).toEqual(['tcp 10.0.2.2:3128', 'tcp 10.0.2.2:8080', 'udp 10.0.2.2:9000']);
  });

  test('a failed command names the setting, and up opens the listed ports without a restart', async () => {
    edit({ box: { vm_host_ports: [8080, 9000] } });
    await expectOpenPorts('box', []);
    expect((await lab.runGuest('box', download('10.0.2.2'))).stderr).toContain('vm_host_ports: [8080]');
    const script = `${download('10.0.2.2')}; echo tried; read -r _; exit 1`;
    const session = lab.start(['exec', 'box', '--', 'sh', '-c', script], { keepsStdinOpen: true });
    await expect.poll(session.stdout).toBe('tried\n');
    await upWithoutRestart({ box: { vm_host_ports: [8080, 9000] } });
    session.child.stdin.end('\n');
    expect((await session.finished).stderr, 'the port is open by now').not.toContain('vm_host_ports');
    await expectOpenPorts('box', ['8080/tcp', '9000/udp']);
  });

  test("the first step of a new, closed node has that node's ports", async () => {
    const steps = [{ name: 'fetch', hosts: 'peer', run: `${download('host.paddock.internal')} >fetched` }];
    const peer = { vm_internet: false, vm_host_ports: [8080, 9000] };
    await upWithoutRestart({ box: { vm_host_ports: [3128] }, peer, steps });
    expect(await lab.guest('peer', 'cat fetched')).toBe('ok\n');
    await expectOpenPorts('peer', ['8080/tcp', '9000/udp']);
    await expectOpenPorts('box', ['3128/tcp']);
    expect(await lab.guest('peer', `${download()} 2>&1 || :`)).toContain('No route to host');
  });

  test('all opens every port, and a removed port closes', async () => {
    await upWithoutRestart({ box: { vm_host_ports: 'all' }, peer: { vm_internet: false } });
    await expectOpenPorts('box', allPorts);
    await expectOpenPorts('peer', []);
    await lab.check('destroy peer --yes');
    await upWithoutRestart({});
    await expectOpenPorts('box', []);
  });

  test('a proxy on the loopback interface opens its own port', async () => {
    const vm_proxy = 'http://127.0.0.1:3128';
    await upWithoutRestart({ box: { vm_proxy } });
    expect(await lab.guest('box', downloadByProxy)).toBe('ok\n');
    await expectOpenPorts('box', ['3128/tcp']);
  });
});
