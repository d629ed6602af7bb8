// `setup` installs the packages that this host lacks.
import { confirmedCommandLine } from '../../core/commands/lines.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { ResolvedLab } from '../../core/manifest/model.ts';
import type { SetUpHostReport } from '../../core/report/reports.ts';
import {
  type NeededTool,
  neededTools,
  projectPurposes,
  type ToolPurpose,
  toolPurposes,
} from '../../core/spec/host-tools.ts';
import { requireConfirmation } from '../../engine/runtime/confirmation.ts';
import type { EnginePorts } from '../../engine/runtime/ports.ts';
import type { HostPackages } from '../../ports/host.ts';
import type { LabRequest } from '../specs.ts';

interface SetupPorts extends EnginePorts {
  readonly packages: HostPackages;
}

interface HostSetupRequest extends LabRequest<'setup'> {
  /** The `projectPurposes` that this project has. */
  readonly purposes?: readonly ToolPurpose[];
  /** The manifest's architecture, which applies without `arch`. */
  readonly projectArch?: 'amd64' | 'arm64';
}

/** Installs the missing packages after confirmation, then verifies that their programs are present. */
export async function setUpHost(ports: SetupPorts, request: HostSetupRequest): Promise<Result<SetUpHostReport>> {
  const wanted = [...(request.purposes ?? []), ...(request.all ? ['debian'] : [])];
  const uses = neededTools(ports.packages.host(), ports.packages.user, request.arch ?? request.projectArch).filter(
    ({ purpose }) => wanted.includes(purpose) || !projectPurposes.includes(purpose),
  );
  // A tool with several purposes is listed once. Only firmware has the same name for both architectures.
  const needed = uses.filter(
    ({ tool }, index) => tool === 'UEFI firmware' || uses.findIndex((each) => each.tool === tool) === index,
  );
  const missing = ports.packages.missing(needed);
  if (missing.length === 0) return ok({ status: 'nothing_missing', missing, packages: [], command: null });
  const plan = await ports.packages.plan(missing);
  if (!plan.ok) return plan;
  const { packages, command } = plan.value;
  if (request.dryRun) return ok({ status: 'planned', missing, packages, command });
  const confirmation = request.yes ? ok(undefined) : await confirmInstall(ports, request, missing, command);
  if (!confirmation.ok) return confirmation;
  const { signal } = request;
  ports.events.emit({ kind: 'note', text: command });
  const onLine = (text: string): void => {
    // Each package manager prints one of these lines for a package that it installs.
    if (/^(?:Setting up|==> Pouring) |\b[Ii]nstalling /u.test(text)) ports.events.emit({ kind: 'note', text });
  };
  const installed = await ports.packages.install(missing, { onLine, signal });
  if (!installed.ok) return installed;
  const stillMissing = ports.packages.missing(needed);
  if (stillMissing.length > 0)
    return fail(failure('packages_incomplete', { tools: stillMissing.map(({ tool }) => tool) }));
  return ok({ status: 'installed', missing, packages, command });
}

/** The `projectPurposes` that a manifest implies. */
export function purposesOf({ nodes, steps = [] }: ResolvedLab): readonly ToolPurpose[] {
  const purposes: ToolPurpose[] = [];
  if (nodes.some(({ spec }) => spec.image === 'local-debian')) purposes.push('debian');
  if (steps.some(({ action }) => action.kind === 'playbook' && action.runOn === 'host')) purposes.push('playbooks');
  return purposes;
}

function confirmInstall(
  ports: SetupPorts,
  request: HostSetupRequest,
  missing: readonly NeededTool[],
  command: string,
): Promise<Result<void>> {
  const lines = missing.map(({ tool, purpose }) => `missing: ${tool}, for ${toolPurposes[purpose].description}`);
  return requireConfirmation(ports, {
    lines: [...lines, `will run: ${command}`],
    expected: 'yes',
    command: 'setup',
    nonInteractiveCommand: confirmedCommandLine('setup', request),
  });
}
