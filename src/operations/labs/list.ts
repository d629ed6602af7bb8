// Summarizes every lab of the user. Takes no lock.
import pLimit from 'p-limit';
import { describeFailures } from '../../core/errors/catalog.ts';
import { fail, type Failed, failure, ok, type Result } from '../../core/errors/result.ts';
import type { Summary } from '../../core/report/reports.ts';
import { labRegistry } from '../../lab/compose.ts';
import type { OperationContext } from '../../lab/context.ts';
import type { SelectedLab } from '../../lab/environment.ts';
import { isInPlace, locateLab, noServer, readLabs } from '../../lab/selection/selection.ts';
import type { CallContext } from '../other-operations.ts';

type Lab = Pick<SelectedLab, 'name' | 'home' | 'project'>;
type ListedLab = Lab & Pick<SelectedLab, 'identity'>;

const maxParallelLabs = 16;

/** Field names are public JSON keys. */
export interface LabSummary extends Lab, Summary {
  readonly selected: boolean;
  readonly projectMissing: boolean;
  /** Absent for a lab on this machine. */
  readonly server?: string;
}

interface LabList {
  readonly labs: readonly LabSummary[];
  /** The server in `--remote`, whose labs the user may have expected. */
  readonly server: string | null;
}

interface Shared extends Required<Pick<OperationContext, 'listing'>> {
  readonly unreachable: Map<string, Failed>;
}

/** Lists the named labs, and the selected lab if it has no name. A lab that cannot be read has the state `unknown`. */
export async function listLabs(caller: CallContext): Promise<Result<LabList>> {
  const { env, cwd, selected, signal } = caller;
  const labs = await readLabs(env, [cwd]);
  if (!labs.ok) return labs;
  const shared: Shared = { unreachable: new Map(), listing: {} };
  const [limit, oneAtATime] = [pLimit(maxParallelLabs), pLimit(1)];
  const describe = async ({ name, home, project, identity = null }: ListedLab): Promise<LabSummary[]> => {
    if (name === null && (await labRegistry.contents(home)) === 'nothing') return [];
    const lab = { name, home, project };
    const located = await locateLab({ ...lab, selectedBy: 'name', manifest: null }, { env, server: null });
    const remote = located.ok ? located.value.remote : undefined;
    const read = async () => (located.ok ? summarize(located.value, caller, shared) : located);
    // A login to a server may ask a question.
    const summary = await (remote === undefined ? read() : oneAtATime(read));
    return [
      {
        ...lab,
        ...(remote !== undefined && { server: remote.server }),
        selected: selected?.name === name,
        projectMissing: project !== null && !isInPlace({ project, identity }),
        ...(summary.ok ? summary.value : await unknownSummary(home, summary)),
      },
    ];
  };
  const listed = [...labs.value.all, ...(selected?.name === null ? [selected] : [])];
  const summaries = (await limit.map(listed, describe)).flat();
  if (signal.aborted) return fail(failure('interrupted', { command: 'list' }));
  const server = caller.labOptions?.remote ?? noServer;
  return ok({ labs: summaries, server: server === noServer ? null : server });
}

/** A server that does not answer is tried only once. */
async function summarize(
  lab: SelectedLab,
  { contextOf, operations }: CallContext,
  { unreachable, listing }: Shared,
): Promise<Result<Summary>> {
  const { remote } = lab;
  if (remote?.inUse === false) return ok({ diskBytes: 0, state: 'empty', nodes: [], note: null });
  const context = contextOf(lab);
  if (remote === undefined) return operations.summary({}, { ...context, listing });
  const summary = unreachable.get(remote.server) ?? (await operations.summary({}, context));
  await context.remote?.close();
  if (!summary.ok && summary.failures.some((each) => 'server' in each && each.reason !== 'remote_lab_replaced'))
    unreachable.set(remote.server, summary);
  return summary;
}

async function unknownSummary(home: string, { failures }: Failed): Promise<Summary> {
  const note = describeFailures(failures);
  return { diskBytes: await labRegistry.diskUsageBytes(home), state: 'unknown', nodes: [], note };
}
