import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createProcesses } from '../../../../src/host/system/linux.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { oneNode } from '../../../lab/two-nodes.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';
import { servicePids } from '../../../lab/processes/lab-service.ts';

const manifest = (ports) => oneNode.replace('nodename: meta', `$&, vm_ports: ${JSON.stringify(ports)}`);
const forwards = ['auto:localhost:3000', 'auto:localhost:3001', 'auto:localhost:3002'];
const serve = `echo hello >index.html; seq 500000 >large
busybox httpd -p 127.0.0.1:3000 && busybox httpd -p '[::1]:3001'`;
let lab: Lab;

const urlOf = async (port, from = lab) => `http://127.0.0.1:${await from.output(`port meta ${port}`, { trim: true })}/`;
const get = async (url) => (await fetch(url)).text();
const processesWith = (word) => createProcesses().findByArguments([word]);
const logins = () =>
  processesWith(`HostKeyAlias=${lab.state().nodes.meta.uuid}`).filter(({ argv }) => argv.includes('-M'));

async function expectBothServers(from = lab) {
  for (const port of [3000, 3001]) expect(await get(await urlOf(port, from))).toBe('hello\n');
}

withRealQemu(() => {
  beforeAll(async () => {
    lab = openLab({ manifest: manifest([3000, 3001, 3002, 22]), homeName: 'a %h "home"' });
    await lab.check('up');
    await lab.guest('meta', serve);
  });
  afterAll(() => lab.close());

  test('status --check names the entries for servers on localhost, and up applies them live', async () => {
    const { warnings } = (await lab.json('status --check')).nodes[0];
    expect(warnings).toEqual(forwards.slice(0, 2).map((entry) => expect.stringContaining(`"${entry}"`)));
    writeFileSync(lab.manifest, manifest(forwards));
    await lab.check('up');
    await expectBothServers();
    expect((await lab.json('status --check')).nodes[0].warnings).toEqual([]);
    expect((await lab.json('up')).steps).toEqual([]);
  });

  test('a port serves 100 parallel requests and a large reply', async () => {
    const url = await urlOf(3001);
    expect(await Promise.all(Array.from({ length: 100 }, () => get(url)))).toEqual(Array(100).fill('hello\n'));
    expect((await get(`${url}large`)).split('\n')).toHaveLength(500_001);
  });

  test('a port without a server fails', async () => {
    await expect(get(await urlOf(3002))).rejects.toMatchObject({ cause: { code: 'ECONNRESET' } });
  });

  test('works after a restore, a suspend and in a clone', async () => {
    for (const commands of [['snapshot save s', 'snapshot restore s --yes'], ['suspend', 'resume'], ['clone copy']]) {
      for (const command of commands) await lab.check(command);
      await expectBothServers();
    }
    await expectBothServers(lab.named('copy'));
    await lab.named('copy').check('purge --yes');
  });

  test('logs in again after its login has ended', async () => {
    process.kill(logins().find(({ argv }) => argv[0] === 'ssh').identity.pid, 'SIGKILL');
    await expect.poll(logins).toEqual([]);
    await expectBothServers();
  });

  test('a killed service leaves no login, and up replaces it', async () => {
    process.kill(servicePids(lab)[0], 'SIGKILL');
    await expect.poll(logins).toEqual([]);
    await lab.check('up');
    await expectBothServers();
  });

  test('works after the runtime directory is deleted, when only a restart can change the forwards', async () => {
    await expectBothServers();
    const runtime = join(lab.folder, 'run');
    rmSync(runtime, { recursive: true });
    writeFileSync(runtime, '');
    const warnings = async () => (await lab.json('status')).nodes[0].warningDetails.map(({ reason }) => reason);
    expect(await warnings()).toContain('forwards_lack_directory');
    rmSync(runtime);
    expect(await warnings()).not.toContain('forwards_lack_directory');
    await expectBothServers();
    writeFileSync(lab.manifest, manifest(forwards.slice(0, 2)));
    const { json } = await lab.runJson('up');
    expect(json.failures).toMatchObject([{ reason: 'vm_unreachable' }]);
    expect(json.next[0]).toMatch(/ restart meta$/u);
    await lab.check('stop');
    expect(readdirSync(runtime, { recursive: true }).filter((name) => /\.tk?$/u.test(name))).toEqual([]);
  });
});
