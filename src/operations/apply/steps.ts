// `provision`: runs the steps of the manifest, and applies nothing else.
import { ok, type Result } from '../../core/errors/result.ts';
import { expandGroups } from '../../core/manifest/groups.ts';
import { cargoRepairStep, withCargoRepair } from '../../core/provision/cargo-repair.ts';
import { provisionSteps } from '../../engine/converge/provision.ts';
import { keepingRehearsal } from '../../lab/ansible/rehearsal.ts';
import type { OperationContext } from '../../lab/context.ts';
import type { LabPorts } from '../../lab/environment.ts';
import { loadManifest } from '../../lab/manifest.ts';
import { readProvisioning } from '../../lab/provisioning.ts';
import type { OptionsOf } from '../specs.ts';
import type { Applied } from './apply.ts';
import { withAcceptedAccess } from './host-access.ts';

export async function applySteps(
  ports: LabPorts,
  request: OptionsOf<'provision'>,
  context: OperationContext,
): Promise<Result<Applied>> {
  const { file, nodes, step, args } = request;
  const manifest = await loadManifest(ports, { file, cwd: context.cwd });
  if (!manifest.ok) return manifest;
  const desired = step === cargoRepairStep ? withCargoRepair(manifest.value.desired) : manifest.value.desired;
  const provisioning = await readProvisioning(ports, { ...manifest.value, desired }, context.env);
  if (!provisioning.ok) return provisioning;

  const { groups, source } = manifest.value;
  const scope = expandGroups(nodes, groups, null);
  if (!scope.ok) return scope;
  const work = { ...request, provisioning: provisioning.value, scope: scope.value, signal: context.signal };
  const addedArguments = args.length > 0 ? args : undefined;
  const application = { command: 'provision', request, manifest: manifest.value, context } as const;
  const report = await withAcceptedAccess(ports, application, (checked) =>
    keepingRehearsal(checked, manifest.value, () => provisionSteps(checked, { ...work, addedArguments })),
  );
  return report.ok
    ? ok({ report: report.value, scope: scope.value, source, notices: [], savedManifest: null, workdirNodes: [] })
    : report;
}
