// Chooses the image for the box of a machine, and the machines that can become nodes.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { type BoxImage, imageForBox, imageForBoxUrl, is32BitBox } from '../../core/image/boxes.ts';
import { findCatalogImage } from '../../core/image/catalog.ts';
import type { Findings, Reporter } from '../findings.ts';
import type { Machine } from './machine.ts';
import type { Overrides } from './project.ts';
import { listOf, textOf } from './recording.ts';

/** These match the name of a box without its publisher, a guest type or a communicator. */
const otherSystems: readonly (readonly [string, RegExp])[] = [
  ['Windows', /(?<![a-z])win(?:dows(?:server)?|srv|server|rm|ssh)?(?![a-z])/iu],
  ['BSD', /bsd(?![a-z])|(?:pf|opn)sense/iu],
  ['macOS', /(?<![a-z])(?:macosx?|osx)(?![a-z])|^darwin$/iu],
  ['Solaris', /solaris|omnios|openindiana|smartos/iu],
];

/** The image of each machine, in their order. A machine without an image does not start. Fails if no machine is left. */
export function chooseImages(
  defined: readonly Machine[],
  overrides: Overrides,
  findings: Findings,
): Result<ReadonlyMap<Machine, string | null>> {
  const machines = withStartedMachine(defined, overrides, findings);
  const started = machines.filter(({ autostart }) => autostart);
  if (!started.some((machine) => hasImage(machine, overrides))) return unknownBoxes(started);
  const images = new Map<Machine, string | null>();
  for (const machine of machines) {
    const report = findings.about(machine);
    const image = chooseImage(machine, overrides, report);
    if (!machine.autostart && image !== null)
      report.note('machine', 'autostart', machine.at, 'the host has vm_skip. Remove that to create the node');
    images.set(image === null ? { ...machine, autostart: false } : machine, image);
  }
  return ok(images);
}

/** A manifest needs a node. */
function withStartedMachine(
  machines: readonly Machine[],
  overrides: Overrides,
  findings: Findings,
): readonly Machine[] {
  const usable = machines.filter((machine) => hasImage(machine, overrides));
  const first = usable.find(({ isPrimary }) => isPrimary) ?? usable[0] ?? machines[0];
  if (first === undefined || machines.some(({ autostart }) => autostart)) return machines;
  const message = `no machine starts by itself, but a lab needs a node, so up starts ${first.name}. Choose the nodes with vm_skip`;
  findings.about(null)[machines.length > 1 ? 'behavior' : 'note']('machine', 'autostart', first.at, message);
  return machines.map((machine) => (machine === first ? { ...machine, autostart: true } : machine));
}

function unknownBoxes(machines: readonly Machine[]): Result<never> {
  const byBox = new Map(machines.toReversed().map((machine) => [machine.settings.text('vm.box'), machine]));
  const failures = [...byBox].map(([box, machine]) =>
    failure('box_unknown', {
      ...machine.settings.locate('vm.box'),
      box,
      machine: machine.name,
      system: otherSystem(machine),
    }),
  );
  return fail(...failures.reverse());
}

function chooseImage(machine: Machine, overrides: Overrides, report: Reporter): string | null {
  const [setting, at] = [`vm.box ${boxOf(machine)}`.trim(), machine.settings.locate('vm.box')];
  const system = otherSystem(machine);
  const requested = requestedImage(machine, overrides);
  if (requested !== undefined) {
    if (system === null)
      report.note(
        'box',
        setting,
        at,
        `was replaced by ${requested}, as requested. Software of the box must be in that image`,
      );
    else
      report.behavior(
        'box',
        setting,
        at,
        `is ${system}, and was replaced by ${requested}. Rewrite its steps for Linux`,
      );
    return requested;
  }
  const found = matchBox(machine);
  if (found === null) {
    const message =
      system === null
        ? 'has no matching image, so the host has vm_skip. To create the node, replace that with vm_image'
        : `is ${system}, and nodes run Linux, so the host has vm_skip. Check whether the other nodes depend on it`;
    report.behavior('box', setting, at, message);
    return null;
  }
  if (found.match !== 'same') {
    const difference = found.match === 'other_release' ? 'the nearest release' : 'a compatible distribution';
    report.behavior('box', setting, at, `became ${found.image}, ${difference}. Check package names and repositories`);
  }
  if (is32Bit(machine))
    report.behavior(
      'box',
      setting,
      at,
      `is a 32-bit system, and ${found.image} is 64-bit. Check the programs that the lab builds or downloads`,
    );
  if (findCatalogImage(found.image)?.family.outOfSupport === true)
    report.note('box', setting, at, `${found.image} is out of support, and gets no security updates`);
  return found.image;
}

function hasImage(machine: Machine, overrides: Overrides): boolean {
  return requestedImage(machine, overrides) !== undefined || matchBox(machine) !== null;
}

function requestedImage(machine: Machine, { images }: Overrides): string | undefined {
  return images.get(boxOf(machine)) ?? images.get(null);
}

/** A box with a URL can have any name. */
function matchBox(machine: Machine): BoxImage | null {
  return (
    imageForBox(boxOf(machine)) ??
    sourcesOf(machine)
      .map(imageForBoxUrl)
      .find((found) => found !== null) ??
    null
  );
}

function is32Bit(machine: Machine): boolean {
  const architecture = textOf(machine.settings.peek('vm.box_architecture'));
  return [boxOf(machine), ...sourcesOf(machine).map(lastSegment), architecture].some(is32BitBox);
}

/** Null for Linux, and for a system that the settings do not reveal. */
function otherSystem(machine: Machine): string | null {
  const declared = ['vm.guest', 'vm.communicator'].map((name) => textOf(machine.settings.peek(name)));
  const names = [...[boxOf(machine), ...sourcesOf(machine)].map(lastSegment), ...declared];
  return otherSystems.find(([, pattern]) => names.some((name) => pattern.test(name)))?.[0] ?? null;
}

function boxOf({ settings }: Machine): string {
  return settings.text('vm.box') ?? '';
}

/** The name of a box can itself be its URL. */
function sourcesOf(machine: Machine): readonly string[] {
  const urls = listOf(machine.settings.peek('vm.box_url')).map(textOf);
  return boxOf(machine).includes('://') ? [boxOf(machine), ...urls] : urls;
}

function lastSegment(url: string): string {
  return url.replace(/[?#].*/su, '').replace(/.*\//su, '');
}
