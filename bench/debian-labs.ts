// The running Debian labs that several measurements share through `Subject.once`.
import { writeFileSync } from 'node:fs';
import type { Lab } from '../test/lab/open-lab.ts';
import { debianManifestWithStep, debianWarmMiB, openDebianLab, run, runUp, warmMemory } from './labs.ts';
import type { Subject } from './subject.ts';

/** The marker is a file in the guest's memory. Deleting it again fails unless the saved memory was loaded. */
export const createMarker = 'sudo touch /run/bench-marker';
export const deleteMarker = 'sudo rm /run/bench-marker';
export const waitUntilIdle = 'cloud-init status --wait';

/** Boots the node `meta`, and records the time as `firstUp`. */
export async function timeFirstUp(subject: Subject): Promise<Lab> {
  const lab = await openDebianLab(subject);
  warmMemory(debianWarmMiB);
  await subject.time('firstUp', () => run(lab, ['up']));
  return lab;
}

export async function bootedNode(subject: Subject): Promise<Lab> {
  const lab = await timeFirstUp(subject);
  await lab.guest('meta', waitUntilIdle);
  return lab;
}

/** The nodes `meta` and `peer`, with a trivial step and a checkpoint after the boot. */
export async function cachedPair(subject: Subject): Promise<Lab> {
  const lab = await openDebianLab(subject, `${debianManifestWithStep}    10.10.10.11: { nodename: peer }\n`);
  await runUp(lab, 'miss');
  return lab;
}

/** Reduces `cachedPair` to the node `meta`, which takes seconds instead of another boot. */
export async function remainingNode(subject: Subject): Promise<Lab> {
  const lab = await subject.once(cachedPair);
  await run(lab, ['destroy', 'peer', '--yes']);
  writeFileSync(lab.manifest, debianManifestWithStep);
  await run(lab, ['up']);
  return lab;
}

/** Saves a snapshot that has the marker, and leaves the running guest without it. */
export async function saveWithMarker(lab: Lab, snapshot: string): Promise<void> {
  await lab.guest('meta', createMarker);
  await run(lab, ['snapshot', 'save', snapshot]);
  await lab.guest('meta', deleteMarker);
}
