// Translates the host name, the time zone and the login user of machines.
import { shellQuote } from '../../core/base/text.ts';
import { imageForBox } from '../../core/image/boxes.ts';
import { findCatalogImage } from '../../core/image/catalog.ts';
import { isNodeName } from '../../core/manifest/value-readers.ts';
import type { MachineContext } from './project.ts';
import { mentions } from './search.ts';
import type { Step } from './steps.ts';
import { toLabel } from '../values.ts';

export function isRedHatFamily(image: string | null): boolean {
  const names = image === null ? [] : (findCatalogImage(image)?.family.publisher.names ?? []);
  return ['rocky', 'alma', 'centos', 'fedora'].some((name) => names.includes(name));
}

export interface NodeNames {
  readonly node: string;
  readonly domain: string | null;
}

/** A node's name is its host name. The machines that start choose first. */
export function nameNodes(contexts: readonly MachineContext[]): ReadonlyMap<MachineContext, NodeNames> {
  const names = new Map<MachineContext, NodeNames>();
  const isFree = (name: string): boolean => isNodeName(name) && [...names.values()].every(({ node }) => node !== name);
  for (const context of contexts.toSorted((a, b) => Number(b.machine.autostart) - Number(a.machine.autostart))) {
    const { machine, report } = context;
    const hostname = machine.settings.text('vm.hostname');
    const [label = '', ...domain] = (hostname ?? '').split('.');
    const own = toLabel(machine.name.replace(/(?<=.)\..*/su, '')) || 'node';
    const numbered = contexts.map((_, index) => `${own.slice(0, 58)}-${index + 1}`);
    const node = [toLabel(label), own, toLabel(machine.name), ...numbered].find(isFree) ?? own;
    if (hostname !== null && node !== label.toLowerCase()) {
      const message = `the host name is ${node}, because node names are unique DNS labels`;
      report.behavior('machine', `vm.hostname ${hostname}`, machine.settings.locate('vm.hostname'), message);
    }
    if (node !== machine.name)
      report.note('machine', machine.name, machine.at, 'commands and steps call a node by its nodename');
    names.set(context, { node, domain: domain.join('.').toLowerCase().replace(/\.$/u, '') || null });
  }
  return names;
}

/**
 * On Enterprise Linux and Fedora, Vagrant makes the full name the host name. It also keeps capitals, which matter only to
 * a script that has them too.
 */
export function hostNameSteps(
  { machine, report }: MachineContext,
  { node, domain }: NodeNames,
  { image, lab }: { readonly image: string | null; readonly lab: readonly MachineContext[] },
): readonly Step[] {
  const original = imageForBox(machine.settings.text('vm.box') ?? '')?.image ?? image;
  const suffix = domain !== null && isRedHatFamily(original) ? `.${domain}` : '';
  const hostname = machine.settings.text('vm.hostname') ?? '';
  const at = machine.settings.locate('vm.hostname');
  const step = (name: string): Step => {
    const fields = { run: `hostnamectl set-hostname ${name}`, sudo: true };
    return { label: 'host name', fields, machines: [machine.name], scope: 'local', at };
  };
  const spelling = hostname.slice(0, node.length + suffix.length);
  const capitalized = spelling.match(/[a-z\d-]*[A-Z][A-Za-z\d-]*/gu) ?? [];
  if (capitalized.length > 0 && spelling.toLowerCase() === node + suffix) {
    // A script may test for a part of the name, such as `Web` for `Web01`.
    const stems = capitalized.map((label) => label.replace(/-?\d+$/u, ''));
    if (mentions(lab, new RegExp(`\\b(?:${stems.join('|')})(?![A-Za-z])`, 'u'))) return [step(shellQuote([spelling]))];
    report.note('machine', `vm.hostname ${hostname}`, at, 'is in lower case in the node');
  }
  return suffix === '' ? [] : [step(`"$PADDOCK_NODE"${shellQuote([suffix])}`)];
}

/** A lab has one login user, which cannot be root. */
export function chooseUser(contexts: readonly MachineContext[]): string {
  const wanted = ({ machine }: MachineContext): string => machine.settings.text('ssh.username') ?? 'vagrant';
  const user =
    contexts
      .filter(({ machine }) => machine.autostart)
      .map(wanted)
      .find((name) => name !== 'root') ?? 'vagrant';
  for (const { machine, report } of contexts.filter((context) => wanted(context) !== user)) {
    const message = `all nodes have the login user ${user}, who can use sudo`;
    report.behavior('machine', 'ssh.username', machine.settings.locate('ssh.username'), message);
  }
  return user;
}

/** Returns manifest variables. The plugin's `:host` depends on who starts the lab, so it remains a finding. */
export function translateTimezone({ machine: { settings } }: MachineContext): Record<string, string> {
  const zone = settings.peek('timezone.value') === 'host' ? null : settings.text('timezone.value');
  return zone === null ? {} : { vm_timezone: zone };
}
