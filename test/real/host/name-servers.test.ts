/** @module-tag root */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startServer } from '../../lab/network/company-network.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';

const [working, dead, silent] = ['127.0.0.2', '127.0.0.3', '127.0.0.5'];
let lab: Lab;
let server;

/** Runs a command in the lab's network namespace, with a private resolv.conf. */
function runWith(lines: readonly string[], words: readonly string[], check?: 'off') {
  const file = join(lab.folder, 'resolv.conf');
  writeFileSync(file, `${lines.join('\n')}\n`);
  const under = ['unshare', '--mount', 'sh', '-c', 'mount --bind "$0" /etc/resolv.conf && exec "$@"', file];
  return lab.run(words, { under, env: { PADDOCK_DNS_CHECK: check }, timeoutMs: 280_000 });
}

withRealQemu(() => {
  beforeAll(async () => {
    lab = openLab({ manifest: oneNode, isolateNetwork: true, showsHostWarnings: true });
    server = await startServer(lab, join(import.meta.dirname, '../../lab/network/name-server.program.ts'), [
      working,
      silent,
    ]);
  });

  afterAll(async () => {
    server.stop();
    await lab.close();
  });

  test("a guest resolves a short name through the host's search list", async () => {
    const up = await runWith([`nameserver ${working}`, 'search other.test corp.test.'], ['up']);
    expect(up.exit, up.stderr).toBe(0);
    expect(up.stderr).not.toContain('DNS');
    const ping = await lab.run(['exec', 'meta', '--', 'sudo', 'ping', '-c', '1', '-W', '1', 'db']);
    expect(ping.stdout + ping.stderr).toContain('(192.0.2.7)');
  });

  test.each([
    { servers: [dead, working], warns: `${dead} does not answer` },
    { servers: [silent, working], warns: `${silent} does not answer` },
    { servers: ['::1'], warns: 'there is none' },
    { servers: [], warns: 'there is none' },
    { servers: [working, dead] },
    { servers: [dead, working], check: 'off' as const },
    { servers: ['::1'], variables: 'vm_dns: [192.0.2.53]' },
  ])('up checks the name servers before it boots: %j', async ({ servers, warns, check, variables }) => {
    // The node is larger than any host, so the command ends after its checks.
    const host = `other: { ansible_host: 10.10.10.99, vm_image: local-mini, vm_mem: 1024GiB, ${variables ?? ''} }`;
    writeFileSync(join(lab.folder, 'large.yml'), `all: { hosts: { ${host} } }`);
    const lines = servers.map((address) => `nameserver ${address}`);
    const { stdout, stderr } = await runWith(lines, ['up', '--json', '-f', 'large.yml', '--home', 'large'], check);
    expect(stdout).toContain('memory_short');
    const warnings = stderr.split('\n').filter((line) => line.includes('DNS'));
    expect(warnings).toEqual(warns === undefined ? [] : [expect.stringContaining(warns)]);
  });
});
