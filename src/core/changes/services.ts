// Compares the units of systemd. Their enablement comes from the file list, because systemd needs seconds to list it.
import { parseFailedUnits } from '../guest/failed-units.ts';
import { type SystemRecord, linesOf, parseEntry } from './record.ts';
import { type Difference, differingEntries, kindOf, transition } from './report.ts';

interface Unit {
  /** `running`, `finished`, `stopped`, a state of `FailedUnit`, or another active state of systemd. */
  state: string;
  isFailed: boolean;
  /** It has a unit file or a template. A mask, or the link of a deleted unit, does not count. */
  hasFile: boolean;
  enablement: 'enabled' | 'not enabled' | 'masked';
  /** Changes with each start. */
  invocation?: string;
}

const reportedUnit = /[^@]\.(?:service|socket|timer|path)$/u;
const unitDirectories = ['/etc', '/usr/local/lib', '/usr/lib', '/lib'].map((root) => `${root}/systemd/system`);
const unitFile = new RegExp(`^(?:${unitDirectories.join('|')})/([^/]+)$`, 'u');
const enablingLink =
  /^\/etc\/(?:systemd\/system\/[^/]+\.(?:wants|requires|upholds)\/([^/]+)|rc[2-5S]\.d\/S\d\d([^/]+))$/u;
export const failureWords = { failed: 'failed', restarting: 'keeps failing' };

export function* compareServices(before: SystemRecord, after: SystemRecord, isNewBoot: boolean): Generator<Difference> {
  for (const [name, earlier, later] of differingEntries(readUnits(before), readUnits(after))) {
    const [old, current] = [unlessLeftover(earlier, later), unlessLeftover(later, earlier)];
    const unit = current ?? old;
    if (unit === undefined) continue;
    const { state, enablement, invocation } = unit;
    const isFailed = current?.isFailed === true;
    const isBoth = old !== undefined && current !== undefined;
    const isRestarted = isBoth && old.state === state && old.invocation !== invocation && !isFailed && !isNewBoot;
    const details = isRestarted ? ['restarted'] : [];
    if (old?.state !== state) details.push(transition(isFailed ? undefined : old && stateWord(old), stateWord(unit)));
    const hasNewEnablement = old?.enablement !== enablement;
    // The lack of enablement is the usual reason why a service is gone after a reboot.
    const isLost = isNewBoot && old?.state === 'running' && state === 'stopped';
    if (isLost || (hasNewEnablement && (isBoth || (enablement !== 'enabled' && !isFailed)))) details.push(enablement);
    if (isBoth && details.length === 0) continue;
    const isOneShot = [old, current].every((each) => ['finished', 'stopped'].includes(each?.state ?? 'stopped'));
    const isOnlyActivity = !(isBoth && hasNewEnablement) && !isFailed;
    yield {
      kind: isFailed ? 'failed' : kindOf(old, current),
      name,
      details,
      // Its file or its package is in the report.
      isImplied: !isBoth && state === 'stopped' && enablement === 'not enabled',
      ...(isOnlyActivity && { condition: isOneShot && isNewBoot ? 'one_shot' : 'activity' }),
    };
  }
}

/** The unit that the link at this path enables. */
export function unitEnabledBy(path: string): string | undefined {
  const [, unit, script] = enablingLink.exec(path) ?? [];
  return script === undefined ? unit : `${script}.service`;
}

/** The links of a unit, its mask and its init script can outlast its file. They do not make it a stopped unit. */
function unlessLeftover(unit: Unit | undefined, otherSide: Unit | undefined): Unit | undefined {
  return unit?.state === 'stopped' && !unit.hasFile && otherSide?.hasFile === true ? undefined : unit;
}

function stateWord({ state }: Unit): string {
  return state === 'restarting' ? failureWords.restarting : state;
}

function readUnits(record: SystemRecord): ReadonlyMap<string, Unit> {
  const units = readUnitFiles(record);
  for (const line of linesOf(record, 'services')) {
    const [name = '', second = '', active, sub = ''] = line.split(/ +/u);
    const generated = name === 'generated' ? units.get(second) : undefined;
    if (generated?.enablement === 'not enabled') generated.enablement = 'enabled';
    const started = name.startsWith('invocation:') ? units.get(name.slice('invocation:'.length)) : undefined;
    if (started !== undefined && started.state !== 'stopped') started.invocation = second;
    if (active === undefined || active === 'inactive' || active === 'failed' || !reportedUnit.test(name)) continue;
    // The job of a timer comes and goes.
    if (active !== 'active' && units.has(name.replace(/service$/u, 'timer'))) continue;
    const serviceState = sub === 'exited' ? 'finished' : 'running';
    unitOf(units, name).state = active === 'active' && name.endsWith('.service') ? serviceState : active;
  }
  for (const { unit, state } of parseFailedUnits(record.sections.get('services') ?? ''))
    Object.assign(unitOf(units, unit), { state, isFailed: true });
  for (const [name, unit] of units) unit.hasFile = hasUnitFile(record, name);
  return units;
}

function hasUnitFile({ files }: SystemRecord, name: string): boolean {
  const names = [name, name.replace(/@.*(?=\.)/u, '@')];
  for (const path of unitDirectories.flatMap((directory) => names.map((each) => `${directory}/${each}`))) {
    if (!files.has(path)) continue;
    const { target } = parseEntry(files.get(path) ?? '');
    // Any other target may be in a directory that was not read.
    const isDangling = unitFile.test(target) && !files.has(target) && !files.has(`/usr${target}`);
    if (target !== '/dev/null' && !isDangling) return true;
  }
  return false;
}

function readUnitFiles({ files }: SystemRecord): Map<string, Unit> {
  const units = new Map<string, Unit>();
  const links: string[] = [];
  for (const [path, row] of files) {
    if (enablingLink.test(path)) links.push(path);
    const name = unitFile.exec(path)?.[1];
    if (name === undefined || !reportedUnit.test(name)) continue;
    const unit = unitOf(units, name);
    if (parseEntry(row).target === '/dev/null') unit.enablement = 'masked';
  }
  // systemd ignores an init script if a unit file has its name.
  const enabled = links.filter((path) => !path.startsWith('/etc/rc') || !units.has(unitEnabledBy(path) ?? ''));
  for (const name of enabled.flatMap((path) => unitEnabledBy(path) ?? []))
    if (reportedUnit.test(name) && unitOf(units, name).enablement !== 'masked')
      unitOf(units, name).enablement = 'enabled';
  return units;
}

function unitOf(units: Map<string, Unit>, name: string): Unit {
  const unit = units.get(name) ?? { state: 'stopped', isFailed: false, hasFile: false, enablement: 'not enabled' };
  units.set(name, unit);
  return unit;
}
