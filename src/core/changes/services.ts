// Compares the units of systemd. Their enablement comes from the file list, because systemd needs seconds to list it.
import { parseFailedUnits } from '../guest/failed-units.ts';
import { type SystemRecord, linesOf, parseEntry } from './record.ts';
import { type Difference, differingEntries, kindOf, transition } from './report.ts';

interface Unit {
  state: string;
  enablement: 'enabled' | 'not enabled' | 'masked';
  /** Changes with each start. */
  invocation?: string;
}

const reportedUnit = /[^@]\.(?:service|socket|timer|path)$/u;
const unitFile = /^\/(?:etc|(?:usr\/(?:local\/)?)?lib)\/systemd\/system\/([^/]+)$/u;
const enablingLink =
  /^\/etc\/(?:systemd\/system\/[^/]+\.(?:wants|requires|upholds)\/([^/]+)|rc[2-5S]\.d\/S\d\d([^/]+))$/u;
export const failureWords = { failed: 'failed', restarting: 'keeps failing' };

export function* compareServices(before: SystemRecord, after: SystemRecord, isNewBoot: boolean): Generator<Difference> {
  for (const [name, old, current] of differingEntries(readUnits(before), readUnits(after))) {
    const unit = current ?? old;
    if (unit === undefined) continue;
    const { state, enablement, invocation } = unit;
    const isFailed = current !== undefined && Object.values(failureWords).includes(state);
    const isBoth = old !== undefined && current !== undefined;
    const isRestarted = isBoth && old.state === state && old.invocation !== invocation && !isFailed && !isNewBoot;
    const details = isRestarted ? ['restarted'] : [];
    if (old?.state !== state) details.push(isFailed ? state : transition(old?.state, state));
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

function readUnits(record: SystemRecord): ReadonlyMap<string, Unit> {
  const units = readUnitFiles(record);
  for (const line of linesOf(record, 'services')) {
    const [name = '', second = '', active, sub = ''] = line.split(/ +/u);
    const generated = name === 'generated' ? units.get(second) : undefined;
    if (generated?.enablement === 'not enabled') generated.enablement = 'enabled';
    const started = name.startsWith('invocation:') ? units.get(name.slice('invocation:'.length)) : undefined;
    if (started !== undefined && started.state !== 'stopped') started.invocation = second;
    if (active === undefined || active === 'inactive' || !reportedUnit.test(name)) continue;
    // The job of a timer comes and goes.
    if (active !== 'active' && units.has(name.replace(/service$/u, 'timer'))) continue;
    const serviceState = sub === 'exited' ? 'finished' : 'running';
    unitOf(units, name).state = active === 'active' && name.endsWith('.service') ? serviceState : active;
  }
  for (const { unit, state } of parseFailedUnits(record.sections.get('services') ?? ''))
    unitOf(units, unit).state = failureWords[state];
  return units;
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
  const unit = units.get(name) ?? { state: 'stopped', enablement: 'not enabled' };
  units.set(name, unit);
  return unit;
}
