// What a developer's node costs: a command in its work directory, its pipes, its idle CPU time, and the memory that it gives back.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Lab } from '../../test/lab/open-lab.ts';
import { cpuMs, processesOf } from '../cpu-time.ts';
import { debianManifest, openDebianLab, rootSkipReason, run } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import type { Subject } from '../subject.ts';

const common = { groups: ['develop'], skipReason: rootSkipReason };
const idleMs = 30_000;
/** Linux reports free pages in batches, every two seconds. */
const reportingMs = 45_000;

interface Project {
  readonly lab: Lab;
  /** The arguments of `exec` before the command. */
  readonly exec: readonly string[];
}

export function developSuites({ guestRounds }: Options): Suite[] {
  return [[repeatedExec(8 * guestRounds), loginExec(8 * guestRounds), piping(), idleNode()]];
}

function repeatedExec(rounds: number): Measurement {
  return {
    ...common,
    rounds,
    rows: [{ name: 'Repeated exec in a work directory', series: 'exec' }],
    async open(subject) {
      const { lab, exec } = await subject.once(openProject);
      return () => subject.time('exec', () => run(lab, [...exec, 'true']));
    },
  };
}

/** A build without `vm_login_shell` runs its plain command. The later measurements keep the variable. */
function loginExec(rounds: number): Measurement {
  return {
    ...common,
    rounds,
    rows: [{ name: 'Repeated exec with vm_login_shell', series: 'loginExec' }],
    async open(subject) {
      const { lab, exec } = await subject.once(openProject);
      const plain = readFileSync(lab.manifest, 'utf8');
      writeFileSync(lab.manifest, plain.replace('vm_mem:', 'vm_login_shell: true, vm_mem:'));
      if ((await lab.run(['validate', '-f', lab.manifest])).exit !== 0) writeFileSync(lab.manifest, plain);
      await run(lab, ['up', '-f', lab.manifest]);
      return () => subject.time('loginExec', () => run(lab, [...exec, 'true']));
    },
  };
}

function piping(): Measurement {
  const bytes = 2 ** 30;
  const pipelines = {
    upload: `head -c ${bytes} /dev/zero | "$@" wc -c`,
    download: `"$@" head -c ${bytes} /dev/zero | wc -c`,
  };
  return {
    ...common,
    rounds: 2,
    rows: [
      { name: '1 GiB through a pipe into exec', series: 'upload' },
      { name: '1 GiB through a pipe out of exec', series: 'download' },
    ],
    open: (subject) => async () => {
      const { lab, exec } = await subject.once(openProject);
      for (const [series, pipeline] of Object.entries(pipelines)) {
        await subject.time(series, async () => {
          const { stdout } = await lab.check(exec, { under: ['sh', '-c', pipeline, 'sh'] });
          if (Number(stdout) !== bytes) throw new Error(`the ${series} carried ${stdout.trim()} bytes`);
        });
      }
    },
  };
}

function idleNode(): Measurement {
  return {
    ...common,
    rounds: 1,
    rows: [
      { name: 'CPU time of an idle Debian node per second', series: 'cpu' },
      { name: 'outside QEMU', series: 'helperCpu', isDetail: true },
      { name: 'Memory that the host regains after the guest frees 1 GiB', series: 'regained', unit: 'MiB' },
    ],
    open: (subject) => async () => {
      const { lab } = await subject.once(openProject);
      const [{ pid }] = lab.vms();
      const all = processesOf(lab);
      const sets = { cpu: all, helperCpu: all.filter((each) => each !== pid) };
      for (const [series, pids] of Object.entries(sets)) {
        const beforeMs = cpuMs(pids);
        await sleep(idleMs);
        subject.record(series, ((cpuMs(pids) - beforeMs) * 1000) / idleMs);
      }
      await lab.guest('meta', 'mount -t tmpfs -o size=1G none /mnt && dd if=/dev/zero of=/mnt/file bs=1M count=1024', {
        sudo: true,
      });
      const filledMiB = residentMiB(pid);
      await lab.guest('meta', 'umount /mnt', { sudo: true });
      await sleep(reportingMs);
      subject.record('regained', filledMiB - residentMiB(pid));
    },
  };
}

/** A build without `workdir` runs its commands at home, and needs the node's name. */
async function openProject(subject: Subject): Promise<Project> {
  const manifest = (fields: string): string =>
    debianManifest.replace('vm_mem: 1GiB', `vm_mem: 2GiB, vm_shares: [{ host: src, guest: /src, ${fields} }]`);
  const lab = await openDebianLab(subject, manifest('readonly: false, workdir: true'));
  const cwd = join(lab.folder, 'src', 'api');
  mkdirSync(cwd, { recursive: true });
  const hasWorkdir = (await lab.run('validate')).exit === 0;
  if (!hasWorkdir) writeFileSync(lab.manifest, manifest('readonly: false'));
  await run(lab, ['up']);
  await lab.guest('meta', 'systemctl is-system-running --wait');
  return { lab: lab.with({ cwd }), exec: hasWorkdir ? ['exec', '--'] : ['exec', 'meta', '--'] };
}

function residentMiB(pid: number): number {
  return Number(/^VmRSS:\s+(\d+)/mu.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024;
}
