// Checks what the steps need on the host, before anything runs. Read-only.
import type { NodeName } from '../../core/base/primitives.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { type AddressedNode, requireLocalTaskChoice } from '../../core/ansible/rehearsal.ts';
import type { Provisioning, SecretSource, StepEnvironment, Variables } from '../../core/provision/model.ts';
import { runsOnControl, sentTree } from '../../core/provision/trees.ts';
import { canonicalJson } from '../../core/spec/spec.ts';
import type { Secret, StepHost } from '../../ports/provision.ts';
import type { EnginePorts } from '../runtime/ports.ts';

export interface Secrets {
  /** The secret variables of each step, by step name. */
  readonly byStep: ReadonlyMap<string, Variables>;
  /** The secret variables that each step inherits from `vm_env`, by step name and node. */
  readonly inherited: ReadonlyMap<string, ReadonlyMap<NodeName, Variables>>;
  /** Every known secret, because a step may print one that an earlier step stored. */
  readonly masked: readonly string[];
}

export interface DueStep {
  readonly step: string;
  readonly node: NodeName;
}

/** Reads all available secrets. Fails if one of the steps in `due` lacks a file, a secret or a tool, or sends too much. */
export async function checkSteps(
  { stepHost }: Pick<EnginePorts, 'stepHost'>,
  provisioning: Provisioning,
  due: readonly DueStep[],
  applied: readonly AddressedNode[] = [],
): Promise<Result<Secrets>> {
  const { steps } = provisioning;
  const isDue = (name: string): boolean => due.some(({ step }) => step === name);
  const { secrets, failures } = await readSecrets(stepHost, provisioning, due);
  for (const { name, action, fileProblem } of steps) {
    if (!isDue(name)) continue;
    if (fileProblem !== undefined)
      failures.push(failure('step_file_unusable', { ...fileProblem, subject: `step ${name}` }));
    if (action.kind !== 'playbook' || action.extraVars?.yaml !== null) continue;
    const problem = 'a saved manifest does not hold their values; use the original manifest';
    failures.push(failure('secret_missing', { step: name, variable: 'extra_vars', problem }));
  }
  if (steps.some(({ name, action }) => isDue(name) && action.kind === 'playbook' && action.runOn === 'host')) {
    const tool = stepHost.requireAnsible();
    if (!tool.ok) failures.push(...tool.failures);
    const chosen = requireLocalTaskChoice(provisioning.policy, [...provisioning.nodes, ...applied]);
    if (!chosen.ok) failures.push(...chosen.failures);
  }
  // The size of a copy was checked with its digest.
  const onControl = steps.find((step) => isDue(step.name) && runsOnControl(step));
  const project = onControl === undefined ? null : sentTree(provisioning, onControl);
  const fits = project === null ? ok(undefined) : await stepHost.checkSize(project);
  if (!fits.ok) failures.push(...fits.failures);
  return failures.length > 0 ? fail(...failures) : ok(secrets);
}

/** Reads each source once, however many steps and nodes name it. */
async function readSecrets(
  stepHost: StepHost,
  { steps, inventory, proxyPasswords }: Provisioning,
  due: readonly DueStep[],
): Promise<{ readonly secrets: Secrets; readonly failures: Failure[] }> {
  const sources = new Map<string, Secret>();
  const readOnce = async (source: SecretSource): Promise<Secret> => {
    const key = canonicalJson(source);
    const secret = sources.get(key) ?? (await stepHost.readSecret(source, inventory.directory));
    sources.set(key, secret);
    return secret;
  };
  const missing = new Map<string, Failure>();
  const read = async (step: string, env: StepEnvironment, isNeeded: boolean): Promise<Variables | null> => {
    const values: [string, string][] = [];
    for (const [variable, source] of Object.entries(env)) {
      if (typeof source === 'string') continue;
      const secret = await readOnce(source);
      const key = canonicalJson([variable, source]);
      if ('value' in secret) values.push([variable, secret.value]);
      else if (isNeeded && !missing.has(key))
        missing.set(key, failure('secret_missing', { step, variable, ...secret }));
    }
    return values.length === 0 ? null : Object.fromEntries(values);
  };

  const byStep = new Map<string, Variables>();
  const inherited = new Map<string, Map<NodeName, Variables>>();
  for (const { name, env, nodeEnv = [] } of steps) {
    const dueNodes = new Set(due.filter(({ step }) => step === name).map(({ node }) => node));
    const own = await read(name, env, dueNodes.size > 0);
    if (own !== null) byStep.set(name, own);
    const byNode = new Map<NodeName, Variables>();
    for (const [node, variables] of nodeEnv) {
      const values = await read(name, variables, dueNodes.has(node));
      if (values !== null) byNode.set(node, values);
    }
    if (byNode.size > 0) inherited.set(name, byNode);
  }
  const masked = [
    ...proxyPasswords,
    ...[...sources.values()].flatMap((secret) => ('value' in secret ? secret.value : [])),
  ];
  return { secrets: { byStep, inherited, masked }, failures: [...missing.values()] };
}
