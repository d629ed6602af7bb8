// Resolves the provisioning steps and the guest settings of a manifest, and writes them back in manifest form.
import type { NodeName } from '../base/primitives.ts';
import { nearestName } from '../base/text.ts';
import { failure, type Failure } from '../errors/result.ts';
import { groupSteps } from '../provision/blocks.ts';
import type {
  CopyOptions,
  GuestSettings,
  HostTerm,
  ResolvedStep,
  SecretSource,
  StepDefinition,
  StepEnvironment,
} from '../provision/model.ts';
import type { HostVariables } from './hosts.ts';
import type { ResolvedLab } from './model.ts';
import { unsavedExtraVars } from './playbook-readers.ts';
import { unlessEmpty, withoutUnset } from './value-type.ts';

type Report = (failure: Failure) => void;

const bridgeMtu = 1500;

/** Replaces the `hosts` of each step with nodes. As on the command line, a node takes precedence over a group. */
export function resolveSteps(
  steps: readonly StepDefinition[],
  { nodes, groups, skipped }: Pick<ResolvedLab, 'nodes' | 'groups' | 'skipped'>,
  report: Report,
): readonly ResolvedStep[] {
  const members = new Map<string, readonly NodeName[]>();
  for (const { name, hostKey, address } of skipped) members.set(name, []).set(hostKey, []).set(address, []);
  for (const [name, group] of groups) members.set(name, group);
  for (const { spec, hostKey } of nodes) for (const key of [spec.address, hostKey]) members.set(key, [spec.name]);
  for (const { spec } of nodes) members.set(spec.name, [spec.name]);
  return steps.map(({ hosts, ...step }) => {
    for (const { name, at } of hosts) {
      if (members.has(name)) continue;
      report(
        failure('unknown_step_host', { at, step: step.name, name, nearest: nearestName(name, [...members.keys()]) }),
      );
    }
    const terms = hosts.map(({ name, operator }) => ({ operator, nodes: new Set(members.get(name)) }));
    return { ...step, nodes: nodes.map(({ spec }) => spec.name).filter((name) => isSelected(name, terms)) };
  });
}

/** As in Ansible, the order of the terms does not matter, and `&` and `!` alone start from all nodes. */
function isSelected(
  node: NodeName,
  terms: readonly { readonly operator: HostTerm['operator']; readonly nodes: ReadonlySet<NodeName> }[],
): boolean {
  const plain = terms.filter(({ operator }) => operator === '');
  const isNamed = plain.length === 0 ? terms.length > 0 : plain.some(({ nodes }) => nodes.has(node));
  return isNamed && terms.every(({ operator, nodes }) => operator === '' || nodes.has(node) === (operator === '&'));
}

/** Returns the `env` field of a resolved node. */
export function resolveEnvironment(vars: HostVariables): { readonly env?: StepEnvironment } {
  const entries = vars.entriesOf('vm_env').flatMap(({ value = {} }) => Object.entries(value));
  return entries.length === 0 ? {} : { env: Object.fromEntries(entries) };
}

/** Returns null if the node has no settings. */
export function resolveSettings(subject: NodeName, vars: HostVariables, report: Report): GuestSettings | null {
  const proxy = unlessEmpty(vars.get('vm_proxy')?.value);
  const caCerts = unlessEmpty(vars.get('vm_ca_certs')?.value);
  const dns = unlessEmpty(vars.get('vm_dns')?.value);
  const timezone = vars.get('vm_timezone')?.value;
  const mtu = vars.get('vm_mtu');
  if (mtu?.value !== undefined && mtu.value > bridgeMtu && vars.get('vm_network')?.value === 'bridge') {
    const rule = `must be at most ${bridgeMtu} with vm_network: bridge`;
    report(
      failure('out_of_range', { at: mtu.at, shown: mtu.shown, subject, variable: 'vm_mtu', rule, example: '1500' }),
    );
  }
  const settings = withoutUnset({ proxy, caCerts, dns, timezone, mtu: mtu?.value });
  return Object.keys(settings).length === 0 ? null : settings;
}

/** Converts a path from the manifest to one that is valid in another directory. */
type Locate = (path: string) => string;

export function writeSettings({ proxy, caCerts, dns, timezone, mtu }: GuestSettings, locate: Locate): object {
  const vars = { vm_proxy: proxy, vm_ca_certs: caCerts?.map(locate), vm_dns: dns, vm_timezone: timezone, vm_mtu: mtu };
  return withoutUnset(vars);
}

/** The defaults of blocks are already in their steps, so only serial blocks remain. */
export function writeSteps(steps: readonly ResolvedStep[], locate: Locate): readonly object[] {
  return groupSteps(steps).flatMap((group) => {
    const written = group.map((step) => writeStep(step, locate));
    return group.length > 1 ? { serial: true, steps: written } : written;
  });
}

function writeStep(step: ResolvedStep, locate: Locate): object {
  const { name, action, nodes, sudo, timeoutSeconds, retries, reboot, rerun, args, login, serial, manual } = step;
  return {
    name,
    hosts: nodes,
    [action.kind]: 'command' in action ? action.command : locate(action.path),
    ...(action.kind === 'copy' && { to: action.to, ...writeCopyOptions(action) }),
    ...(action.kind === 'playbook' && {
      run_on: action.runOn,
      ...(action.extraVars && { extra_vars: unsavedExtraVars }),
      ...(action.skipsLocalhost && { localhost: false }),
      ...(action.galaxy && { galaxy: action.galaxy }),
    }),
    ...(step.inputs !== undefined && { inputs: step.inputs.map(locate) }),
    env: writeEnvironment(step.env, locate),
    ...{ sudo, timeout: timeoutSeconds, retries, reboot, rerun },
    ...withoutUnset({ args, login, serial, manual }),
  };
}

function writeCopyOptions({ exclude, fileMode, owner }: CopyOptions): object {
  return withoutUnset({ exclude, mode: fileMode?.toString(8).padStart(4, '0'), owner });
}

export function writeEnvironment(env: StepEnvironment, locate: Locate): object {
  return Object.fromEntries(Object.entries(env).map(([name, value]) => [name, writeValue(value, locate)]));
}

function writeValue(value: string | SecretSource, locate: Locate): string | object {
  if (typeof value === 'string') return value;
  return 'fromEnv' in value ? { from_env: value.fromEnv } : { from_file: locate(value.fromFile) };
}
