// Times boots on the guest's own fast clock. That shows the waits which emulation hides, whatever the host's load.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { labPaths } from '../../src/core/state/paths.ts';
import { checkout } from '../../test/lab/checkout.ts';
import type { Lab } from '../../test/lab/open-lab.ts';
import { type StockVariant, stockImage } from '../../test/lab/images/stock-image.ts';
import type { Row } from '../comparison.ts';
import { bootByHand, readUptime, withFastClock } from '../fast-clock.ts';
import { openDebianLab, rootSkipReason, run } from '../labs.ts';
import type { Measurement, Suite } from '../runner.ts';
import type { Subject } from '../subject.ts';
import { targets } from '../targets.mjs';

const node = 'meta';
const journals = join(checkout, '.cache', 'bench');

/** The delay loops of the firmware take minutes on this clock. */
const manifest = (image: string, sizes = 'vm_cpu: 1, vm_mem: 1GiB') => `all:
  vars: { vm_image: ${image}, ${sizes}, vm_boot_timeout: 30m }
  hosts:
    10.10.10.10: { nodename: ${node} }
`;

export function bootSuites(): Suite[] {
  return [[tunedDebian()], [debian13()], [ubuntu()]];
}

function tunedDebian(): Measurement {
  return {
    ...bootMeasurement('boot-debian', [
      { name: 'Fast clock: first up of a Debian node', series: 'up', target: targets.fastBoot },
      { name: 'Fast clock: idle time of that up', series: 'up idle', target: targets.fastBootIdle },
      { name: 'Fast clock: start of that node', series: 'start' },
      { name: 'idle', series: 'start idle', isDetail: true },
      { name: 'Fast clock: stop of that node', series: 'stop' },
      { name: 'Fast clock: live resize of that node', series: 'resize' },
    ]),
    open: (subject) => async () => {
      const lab = withFastClock(await openDebianLab(subject, manifest('local-debian')));
      await timeBoot(subject, lab, 'up', 'debian');
      await timeStop(subject, lab);
      await timeBoot(subject, lab, 'start', 'debian');
      await timeResize(subject, lab);
      await lab.close();
    },
  };
}

function debian13(): Measurement {
  const name = 'Fast clock: first up of the Debian 13 stand-in';
  return {
    ...bootMeasurement('boot-debian13', [
      { name, series: 'up', baseline: 'byHand', target: targets.fastBootRatio },
      { name: 'idle', series: 'up idle', isDetail: true },
    ]),
    open: (subject) => async () => {
      const lab = withFastClock(await openStandIn(subject, 'debian', 'bios'));
      await timeBoot(subject, lab, 'up', 'debian13');
      await run(lab, ['stop', '--force']);
      if (subject.build.isCurrent) subject.record('byHand', (await bootByHand(lab, lab.state().nodes[node])).totalMs);
      await lab.close();
    },
  };
}

function ubuntu(): Measurement {
  return {
    ...bootMeasurement('boot-ubuntu', [
      { name: 'Fast clock: first up of the Ubuntu stand-in', series: 'up', target: targets.fastUbuntuBoot },
      { name: 'idle', series: 'up idle', isDetail: true },
    ]),
    open: (subject) => async () => {
      const lab = withFastClock(await openStandIn(subject, 'ubuntu', 'uefi'));
      await timeBoot(subject, lab, 'up', 'ubuntu');
      await lab.close();
    },
  };
}

function bootMeasurement(group: string, rows: readonly Row[]): Omit<Measurement, 'open'> {
  return { groups: ['boot', group], rounds: 1, rows, skipReason: rootSkipReason };
}

export async function openStandIn(subject: Subject, variant: StockVariant, firmware: 'bios' | 'uefi'): Promise<Lab> {
  const lab = await openDebianLab(subject, manifest('local-stock'));
  await run(lab, ['image', 'import', stockImage(variant), '--name', 'stock', '--boot', firmware]);
  return lab;
}

async function timeBoot(subject: Subject, lab: Lab, command: 'up' | 'start', guest: string): Promise<void> {
  await run(lab, [command]);
  const { totalMs, idleMs } = await readUptime(lab, node);
  subject.record(command, totalMs);
  subject.record(`${command} idle`, idleMs);
  await saveJournal(subject, lab, `${guest}-${command}`);
}

async function saveJournal({ build }: Subject, lab: Lab, name: string): Promise<void> {
  const journal = await lab.guest(node, 'sudo journalctl --boot --output=short-monotonic');
  mkdirSync(journals, { recursive: true });
  writeFileSync(join(journals, `${name}-${build.name.replace(' ', '-')}.log`), journal);
}

/** Ends with the kernel's last message. The guest has finished its boot before. */
async function timeStop(subject: Subject, lab: Lab): Promise<void> {
  await lab.guest(node, 'systemctl is-system-running --wait');
  // The kernel's log has its own clock.
  await lab.guest(node, "echo '<0>bench: stop' | sudo tee /dev/kmsg");
  await run(lab, ['stop']);
  const log = readFileSync(join(lab.home, labPaths.serialLog(lab.state().nodes[node].folder)), 'latin1');
  const secondsAt = (text: string) => Number(new RegExp(`\\[ *([\\d.]+)\\] ${text}`, 'u').exec(log)?.[1]);
  subject.record('stop', 1000 * (secondsAt('reboot: Power down') - secondsAt('bench: stop')));
}

async function timeResize(subject: Subject, lab: Lab): Promise<void> {
  await lab.guest(node, 'systemctl is-system-running --wait');
  writeFileSync(lab.manifest, manifest('local-debian', 'vm_cpu: 2, vm_mem: 2GiB, vm_disk: 80GiB'));
  const before = await readUptime(lab, node);
  await run(lab, ['resize', node]);
  subject.record('resize', (await readUptime(lab, node)).totalMs - before.totalMs);
  await saveJournal(subject, lab, 'debian-resize');
}
