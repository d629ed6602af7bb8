/** @module-tag root */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { bootSystemd, slowly, type SystemdHost } from '../../lab/hosts/systemd-host.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const manifest = `
all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_accel: tcg }
  hosts:
    10.10.10.10:
      nodename: meta
      vm_disks: []
      vm_ports: ['8080:80']
      vm_shares: [{ host: /lab/shared, guest: /shared }]
`;
const paddock = 'node /lab/.host/dist/paddock.cjs';
const allPrograms = ['qemu-system', 'service.cjs', 'virtiofsd'];
const ownScope = /\/paddock-\d+-\w+\.scope$/u;

let lab: Lab;
let host: SystemdHost;

/** Runs a script as a system service, or with `PAMName` in a login session. */
function runAs(user: 'tester' | 'root', script: string, ...properties: string[]) {
  const env = {
    PADDOCK_HOME: user === 'root' ? '/root/lab' : '/lab/home',
    PADDOCK_CACHE: user === 'root' ? '/root/cache' : '/lab/.host/cache',
    XDG_RUNTIME_DIR: `/run/user/${user === 'root' ? 0 : lab.uid}`,
  };
  return host.run(
    ...['systemd-run', '--quiet', '--wait', '--pipe', '--collect', '--expand-environment=no'],
    ...[`User=${user}`, 'WorkingDirectory=/lab', ...properties].map((property) => `--property=${property}`),
    ...Object.entries(env).map(([name, value]) => `--setenv=${name}=${value}`),
    ...['sh', '-ec', script],
  );
}

/** Runs a script in a scope, as a terminal does. A process stays in the scope in place of the shell. */
function inTerminal(user: 'tester' | 'root', script: string) {
  const manager = user === 'root' ? '--system' : '--user';
  const shell = `${script}; sleep 1000 </dev/null >/dev/null 2>&1 &`;
  return runAs(user, `systemd-run ${manager} --quiet --scope --collect --unit=terminal sh -ec '${shell}'`);
}

const closeTerminal = () => runAs('tester', 'systemctl --user stop terminal.scope');

/** The processes of labs, ordered by program. */
async function labProcesses() {
  const list = String.raw`cd /proc; for pid in [0-9]*; do
    echo "$pid $(sed -n 's/^0:://p' $pid/cgroup) $(tr '\0\n' '  ' <$pid/cmdline)"; done 2>/dev/null`;
  const rows = (await host.run('sh', '-c', list)).split('\n').map((line) => line.split(' '));
  return allPrograms.flatMap((program) =>
    rows
      .filter((words) => words.slice(2, 4).some((word) => word.includes(program)))
      .map(([pid, group]) => ({ program, pid, group })),
  );
}

async function expectAllIn(group: RegExp) {
  const processes = await labProcesses();
  expect([...new Set(processes.map(({ program }) => program))]).toEqual(allPrograms);
  for (const each of processes) expect(each.group, each.program).toMatch(group);
  return processes;
}

withRealQemu(() => {
  beforeAll(async () => {
    lab = openLab({ manifest, ordinaryUser: true });
    mkdirSync(join(lab.folder, 'shared'), { mode: 0o755 });
    writeFileSync(join(lab.folder, 'shared/file'), 'shared\n', { mode: 0o644 });
    host = await bootSystemd(lab);
    await host.run('chown', '-R', 'tester:', '/lab/shared');
    await host.run('loginctl', 'enable-linger', 'tester');
    await host.run('systemctl', 'start', `user@${lab.uid}`);
  });

  afterEach(() => runAs('tester', `${paddock} stop --force`));

  afterAll(async () => {
    await host?.close();
    await lab.close();
  });

  test('a lab outlives the scope that ran up, and its own scopes end with it', async () => {
    await inTerminal('tester', `${paddock} up`);
    const before = await expectAllIn(ownScope);
    // The gateway is a second QEMU.
    expect(new Set(before.map(({ group }) => group)).size).toBe(allPrograms.length + 1);
    await closeTerminal();
    expect(await labProcesses()).toEqual(before);
    expect(await runAs('tester', `${paddock} exec meta -- cat /shared/file`)).toBe('shared');
    const { nodes } = JSON.parse(await runAs('tester', `${paddock} status --json`));
    expect(nodes).toMatchObject([{ observed: 'running' }]);
    await runAs('tester', `${paddock} stop`);
    await expect.poll(() => runAs('tester', 'systemctl --user list-units -q --all "paddock-*"'), slowly).toBe('');
  });

  test('without scopes, because the bus is gone, the lab starts and dies with its terminal', async () => {
    const bus = `/run/user/${lab.uid}/bus`;
    await inTerminal('tester', `mv ${bus} ${bus}.away; ${paddock} up --no-wait; mv ${bus}.away ${bus}`);
    await expectAllIn(/\/terminal\.scope$/u);
    await closeTerminal();
    expect(await labProcesses()).toEqual([]);
  });

  test('with lingering, a lab outlives the termination of its login session', async () => {
    await runAs('tester', `${paddock} up --no-wait`, 'PAMName=runuser-l');
    const before = await expectAllIn(ownScope);
    await host.run('systemctl', 'stop', 'session-*.scope');
    expect(await labProcesses()).toEqual(before);
  });

  test("without lingering, a lab stays in its login session, because a logout may end the user's manager", async () => {
    await host.run('loginctl', 'disable-linger', 'tester');
    await runAs('tester', `${paddock} up --no-wait`, 'PAMName=runuser-l');
    await expect.poll(() => host.run('loginctl', 'show-user', '-P', 'State', 'tester'), slowly).toBe('closing');
    await expectAllIn(/\/session-\w+\.scope$/u);
  });
});
