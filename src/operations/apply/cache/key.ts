// Collects what the key of a template covers, for `up --cache` and `plan --cache`.
import type { NodeName } from '../../../core/base/primitives.ts';
import { templateKey, type WantedKey } from '../../../core/copy/template-key.ts';
import { ok, type Result } from '../../../core/errors/result.ts';
import type { StoredImage } from '../../../core/image/records.ts';
import type { Plan } from '../../../core/plan/model.ts';
import { chooseFirmware } from '../../../core/spec/vm.ts';
import { allowedProvisionSteps, type StepChoice } from '../../../engine/converge/provision.ts';
import type { PreflightResult } from '../../../engine/preflight/findings.ts';
import { checkSteps } from '../../../engine/provision/preflight.ts';
import type { EnginePorts, PlannedRequest } from '../../../engine/runtime/ports.ts';
import { identifyShares } from '../../../engine/shares/saved-memory.ts';
import type { StepFiles } from '../../../lab/provisioning.ts';

export interface CachedUpRequest extends PlannedRequest {
  /** Reads the files of the steps as they are at the time of the call. */
  readonly readSteps: () => Promise<Result<StepFiles>>;
}

export type HostInputs = Readonly<Record<string, string>>;

/** The part of the key that stays the same during a command. */
export interface KeyedLab {
  readonly plan: Plan;
  readonly images: ReadonlyMap<NodeName, Pick<StoredImage, 'digest' | 'arch' | 'boot'>>;
  readonly host: HostInputs;
}

/** The inputs that only a run of QEMU reveals, in the order of the key. */
export const probedInputs = ['the QEMU version', 'the UEFI firmware', 'the accelerator'] as const;

export function hostInputs(ports: EnginePorts, { features, accelerator }: PreflightResult['host']): HostInputs {
  const version = `${features.version} ${features.machines[0] ?? ''}`;
  return withProbedInputs(ports, [version, features.firmwares[0]?.code ?? '', accelerator.accelerator]);
}

/** `values` are those of `probedInputs`. */
export function withProbedInputs({ version, resources }: EnginePorts, values: readonly string[]): HostInputs {
  const probed = Object.fromEntries(probedInputs.map((name, index) => [name, values[index] ?? '']));
  return {
    'the Paddock version': version,
    ...probed,
    // An accelerated guest has seen the features of the host's CPU.
    'the host CPU or kernel': probed['the accelerator'] === 'tcg' ? resources.arch() : resources.cpuIdentity(),
    'the host user': `${resources.uid()}:${resources.gid()}`,
  };
}

export async function computeKey(
  ports: EnginePorts,
  request: StepChoice,
  { plan, images, host }: KeyedLab,
  { provisioning, playbooks, shares = [] }: StepFiles,
): Promise<Result<WantedKey>> {
  const secrets = await checkSteps(ports, provisioning, []);
  if (!secrets.ok) return secrets;
  const nodes = plan.nodes.flatMap(({ name, desired }) => {
    const image = images.get(name);
    const firmware = image === undefined ? '' : chooseFirmware(image.arch, image.boot);
    return desired === null ? [] : { spec: desired.spec, imageDigest: image?.digest ?? '', firmware };
  });
  const { envelope, runtime } = plan;
  const steps = allowedProvisionSteps({ ...request, provisioning });
  const { groups } = provisioning;
  const { byStep, inherited } = secrets.value;
  const shareIdentities = await identifyShares(ports, nodes);
  return ok(
    templateKey(
      {
        envelope,
        runtime,
        nodes,
        groups,
        host,
        steps,
        secrets: byStep,
        inheritedSecrets: inherited,
        playbooks,
        shares,
        shareIdentities,
      },
      { sha256: ports.identifiers.sha256, digestSecret: ports.templates.digestSecret },
    ),
  );
}
