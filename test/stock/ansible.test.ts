/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { expect, onTestFinished, test } from 'vitest';
import { recordLab } from '../lab/abandoned-labs.ts';
import { checkout } from '../lab/checkout.ts';
import { openNetworkNamespace } from '../lab/network/network-namespace.ts';
import { checkExit } from '../lab/commands.ts';
import { unitReportScript } from '../lab/guest/failed-units.ts';
import { spawnCommand } from '../lab/run-command.ts';
import { stockImage } from '../lab/images/stock-image.ts';
import { vmProcesses } from '../lab/processes/vm-processes.ts';

const timeoutMs = 40 * 60_000;

const inventory = `all:
  children:
    pg-test:
      hosts:
        10.10.10.11: { pg_seq: 1, pg_role: primary }
        db2.example.test: { ansible_host: 10.10.10.12, nodename: replica, pg_role: replica }
      vars: { pg_cluster: pg-test }
`;

const playbook = `- hosts: pg-test
  become: true
  gather_facts: false
  tasks:
    - copy: { dest: /root/role, content: "{{ pg_role }}" }
`;

test('an ordinary user installs Paddock, boots a plain inventory and runs Ansible', {
  timeout: timeoutMs,
}, async () => {
  const image = stockImage();
  const cwd = mkdtempSync('/tmp/paddock-ansible-');
  recordLab(cwd);
  const network = openNetworkNamespace(cwd);
  const server = join(cwd, 'mirror.cjs');
  buildSync({
    entryPoints: [join(import.meta.dirname, 'mirror.program.ts')],
    outfile: server,
    bundle: true,
    platform: 'node',
  });
  const mirror = spawnCommand([...network.enter, process.execPath, server, image], {
    cwd,
    env: process.env,
    timeoutMs,
  });
  onTestFinished(() => {
    for (const { pid } of vmProcesses(cwd)) process.kill(pid, 'SIGKILL');
    mirror.child.kill();
    network.close();
    rmSync(cwd, { recursive: true, force: true });
  });

  execFileSync('npm', ['pack', '--pack-destination', cwd], { cwd: checkout, stdio: 'pipe' });
  cpSync(process.execPath, join(cwd, 'bin', 'node'));
  writeFileSync(join(cwd, 'pigsty.yml'), inventory);
  writeFileSync(join(cwd, 'site.yml'), playbook);
  writeFileSync(join(cwd, 'units.sh'), unitReportScript);
  const isRoot = process.getuid() === 0;
  if (isRoot) execFileSync('chown', ['-R', 'nobody:', cwd]);
  const asUser = isRoot ? ['setpriv', '--reuid', 'nobody', '--regid', 'nogroup', '--clear-groups'] : [];
  await expect.poll(mirror.stdout, { timeout: 60_000 }).toMatch(/^http:/);
  const env = {
    PATH: `${cwd}/bin:${process.env.PATH}`,
    HOME: cwd,
    XDG_RUNTIME_DIR: cwd,
    LANG: 'C.UTF-8',
    PADDOCK_MIRROR: mirror.stdout(),
  };
  async function shell(line) {
    const result = await spawnCommand([...network.enter, ...asUser, 'sh', '-c', line], { cwd, env, timeoutMs })
      .finished;
    return checkExit(line, result).stdout;
  }

  await shell('npm install -g --offline --prefix . ./paddock-*.tgz');
  const up = await shell('paddock up');
  expect(up).toContain('paddock ssh pg-test-1');
  for (const node of ['pg-test-1', 'replica'])
    expect(await shell(`paddock exec ${node} -- sudo sh -c "$(cat units.sh)"`)).toBe('running\n');
  const [, suggested] = /^Ansible: +(.*) PLAYBOOK$/mu.exec(up);
  await shell(`${suggested} site.yml`);
  await shell('paddock inventory > connection.yml');
  await shell('ansible -i pigsty.yml -i connection.yml pg-test -m raw -a true');

  expect(await shell('paddock exec pg-test-1 sudo cat /root/role')).toBe('primary');
  expect(await shell('paddock exec replica sudo cat /root/role')).toBe('replica');
  expect(existsSync(join(cwd, '.ssh'))).toBe(false);
  await shell('paddock purge --yes');
});
