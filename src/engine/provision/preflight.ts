// Checks what the steps need on the host, before anything runs. Read-only.
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import type { Provisioning, Variables } from '../../core/provision/model.ts';
import { runsOnControl, sentTree } from '../../core/provision/trees.ts';
import type { EnginePorts } from '../runtime/ports.ts';

export interface Secrets {
  /** The secret variables of each step, by step name. */
  readonly byStep: ReadonlyMap<string, Variables>;
  /** Every known secret, because a step may print one that an earlier step stored. */
  readonly masked: readonly string[];
}

/** Reads all available secrets. Fails if one of the steps named in `due` lacks a secret or a tool, or sends too much. */
export async function checkSteps(
  { stepHost }: Pick<EnginePorts, 'stepHost'>,
  provisioning: Provisioning,
  due: ReadonlySet<string>,
): Promise<Result<Secrets>> {
  const { steps, inventory, proxyPasswords } = provisioning;
  const secrets = { byStep: new Map<string, Variables>(), masked: [...proxyPasswords] };
  const failures: Failure[] = [];
  for (const { name: step, env } of steps) {
    for (const [variable, source] of Object.entries(env)) {
      if (typeof source === 'string') continue;
      const secret = await stepHost.readSecret(source, inventory.directory);
      if ('problem' in secret && due.has(step)) failures.push(failure('secret_missing', { step, variable, ...secret }));
      if ('problem' in secret) continue;
      secrets.byStep.set(step, { ...secrets.byStep.get(step), [variable]: secret.value });
      secrets.masked.push(secret.value);
    }
  }
  if (steps.some(({ name, action }) => due.has(name) && action.kind === 'playbook' && action.runOn === 'host')) {
    const tool = stepHost.requireAnsible();
    if (!tool.ok) failures.push(...tool.failures);
  }
  // The size of a copy was checked with its digest.
  const onControl = steps.find((step) => due.has(step.name) && runsOnControl(step));
  const project = onControl === undefined ? null : sentTree(provisioning, onControl);
  const fits = project === null ? ok(undefined) : await stepHost.checkSize(project);
  if (!fits.ok) failures.push(...fits.failures);
  return failures.length > 0 ? fail(...failures) : ok(secrets);
}
