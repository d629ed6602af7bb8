// Assembles what a step needs to start: its variables, its payload and, for a playbook, its inventory.
import { posix } from 'node:path';
import { ok, type Result } from '../../core/errors/result.ts';
import { type AnsibleHost, appliedHostFields } from '../../core/ansible/connections.ts';
import { controlPlaybookCommand, renderFileWriter } from '../../core/ansible/control-playbook.ts';
import { copyCommand, copyScript } from '../../core/provision/copy-command.ts';
import { factInstance, type FactOwner } from '../../core/ansible/facts.ts';
import { labVariables, type Payload, type StepEnd, type StepLaunch } from '../../core/provision/launch.ts';
import type { ProvisionStep, StepEnvironment, Variables } from '../../core/provision/model.ts';
import { addsInventory, extractLimit, playbookSettings } from '../../core/ansible/playbook-arguments.ts';
import { overridesOnControl, renderControlLab, renderFactsPlaybook } from '../../core/ansible/playbook-lab.ts';
import { renderControlRoutes } from '../../core/ansible/playbook-routes.ts';
import { isRunning, type Job, type Selection } from '../../core/provision/progress.ts';
import { findResult } from '../../core/provision/results.ts';
import { executeCommand, shellStep } from '../../core/provision/shell-commands.ts';
import { sentTree } from '../../core/provision/trees.ts';
import { type Nic, nodeMac } from '../../core/spec/devices.ts';
import { namesOf } from '../../core/spec/spec.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import { guestSshPorts } from '../../core/state/ssh-ports.ts';
import type { StepClocks } from './clocks.ts';
import { type RoundPayloads, withTrailer } from './payloads.ts';
import type { Secrets } from './preflight.ts';
import { guestTarget, sshEndpoint } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { evidenceKey } from './evidence.ts';
import { inventoryInterface } from '../../core/guest/results.ts';

/** The longest wait for a login to a guest that has answered before. */
export const loginRoundMs = 60_000;

export interface JobContext {
  readonly ports: EnginePorts;
  readonly run: Selection & { readonly secrets: Secrets; readonly signal: AbortSignal };
  /** As of the commit that began the job. */
  readonly state: LabState;
  readonly clocks: StepClocks;
  readonly payloads: RoundPayloads;
}

type NewJob = Job & { readonly step: ProvisionStep };
type Content = Pick<StepLaunch, 'command' | 'payload'> & Partial<Pick<StepLaunch, 'variables' | 'sudo' | 'isInternal'>>;

/** `site` is the node in which the step runs. */
export async function buildLaunch(context: JobContext, job: NewJob, site: NodeRecord): Promise<Result<StepLaunch>> {
  const { provisioning, secrets, forced } = context.run;
  const { step, records } = job;
  const content = await buildContent(context, job, site);
  if (!content.ok) return content;
  const { sudo = step.sudo, variables, ...rest } = content.value;
  const nodeSecrets = secrets.inherited.get(step.name)?.get(site.name);
  const script = rest.payload instanceof Uint8Array ? new TextDecoder().decode(rest.payload) : '';
  const readsInterface = [rest.command, script].join().includes('PADDOCK_INTERFACE');
  const hasNoResult = records.every(
    (record) => findResult(provisioning, step, record.name, record.provisioning) === undefined,
  );
  // The guest must not take a run with added arguments for the step itself.
  const name = job.addedArguments ? `${step.name} -- arguments` : step.name;
  return ok({
    ...rest,
    sudo,
    ...(step.login && { login: step.login }),
    variables: {
      ...labVariables({ ...provisioning, nodes: actualNodes(context) }, site.name),
      PADDOCK_STEP: step.name,
      PADDOCK_ACCELERATOR: site.machine?.accelerator ?? '',
      PADDOCK_INTERFACE: (await findPrivateInterface(context, site, readsInterface)) ?? '',
      ...variables,
      ...literalVariables(step.nodeEnv?.get(site.name) ?? {}),
      ...nodeSecrets,
      ...stepVariables(context, step),
    },
    timeoutSeconds: step.timeoutSeconds,
    key: evidenceKey({ ...step, name, sudo }, { records, site }, context.ports.identifiers.sha256),
    isFirst: hasNoResult && step.rerun === 'never' && forced !== step.name,
    hasSecrets: secrets.byStep.has(step.name) || nodeSecrets !== undefined || provisioning.proxyPasswords.length > 0,
  });
}

async function buildContent(context: JobContext, job: NewJob, site: NodeRecord): Promise<Result<Content>> {
  const { action } = job.step;
  switch (action.kind) {
    case 'run':
    case 'wait': {
      const { command, payload } = shellStep(action, job.step);
      return ok({ command, payload: new TextEncoder().encode(payload) });
    }
    case 'script':
      return ok({ command: executeCommand(action.bytes, job.step), payload: action.bytes });
    case 'settings': {
      const macs = {
        PADDOCK_PRIVATE_MAC: macOf(context, site, 'private'),
        PADDOCK_MANAGEMENT_MAC: macOf(context, site, 'management'),
      };
      return ok({
        command: 'exec sh "$1"',
        payload: 'settings',
        variables: { ...action.variables.get(site.name), ...macs },
      });
    }
    case 'packages': {
      const names = (action.packages.get(site.name) ?? []).map(({ name }) => name);
      const payload = new TextEncoder().encode(await context.ports.guest.readScript('install-packages'));
      return ok({ command: 'exec /bin/sh "$1"', payload, variables: { PADDOCK_PACKAGES: names.join(' ') } });
    }
    case 'copy': {
      const payload = await openPayload(context, job.step);
      const id = context.ports.identifiers.sha256(JSON.stringify([job.step.name, action.to])).slice(0, 16);
      if (!payload.ok) return payload;
      const script = await context.ports.guest.readScript(copyScript(action));
      const command = copyCommand(script, action, id, payload.value.sizeBytes);
      return ok({ command, payload: payload.value, isInternal: true });
    }
    case 'playbook':
      return controlPlaybook(context, job, { playbook: action.path, site });
  }
}

async function controlPlaybook(
  context: JobContext,
  job: NewJob,
  { playbook, site }: { readonly playbook: string; readonly site: NodeRecord },
): Promise<Result<Content>> {
  const { inventory, blockedHosts, policy } = context.run.provisioning;
  const { directory, path, text } = inventory;
  const payload = await openPayload(context, job.step);
  if (!payload.ok) return payload;
  const manifest = posix.basename(path ?? '.paddock-manifest.yml');
  const peers = findPeers(context, job);
  const facts = peers.length === 0 ? {} : { '.paddock-facts.yml': renderFactsPlaybook(peers) };
  const { stepArguments = [], ...settings } = playbookSettings(job.step);
  const hosts = await ansibleHosts(context, job.step);
  const { addedArguments = [] } = job;
  const routesFrom = addsInventory([...stepArguments, ...addedArguments]) ? site.address : null;
  const files = { ...facts, ...(path === null && { [manifest]: text }) };
  const playbooks = [...Object.keys(facts), playbook.slice(directory.length + 1)].map((name) => `./${name}`);
  const options = playbookOptions(context, job);
  const args = ['-i', `./${manifest}`, ...stepArguments, ...options, ...playbooks, ...addedArguments];
  const step = { limit: extractLimit(options).limit ?? '' };
  const lab = {
    hosts,
    skipped: blockedHosts,
    manifest,
    inventories: [],
    step,
    confinesPlays: false,
    policy,
    project: directory,
  };
  const scripts = {
    ...(await context.ports.stepHost.readAnsibleScripts()),
    ...renderControlLab(lab, routesFrom),
    'routes.sh': renderControlRoutes(hosts, site.address, guestNames(context.state)),
  };
  const nodes = factOwners(context, job);
  const writer = new TextEncoder().encode(renderFileWriter({ files, scripts }));
  const overrides = overridesOnControl(lab);
  // Only the login user has the key to the other nodes.
  return ok({
    command: controlPlaybookCommand({ writerBytes: writer.length, overrides, nodes, args, ...settings }),
    payload: withTrailer(payload.value, writer),
    sudo: false,
  });
}

/** The names and further addresses by which guests reach each node. */
function guestNames({ nodes }: LabState): ReadonlyMap<string, readonly string[]> {
  const names = new Map<string, readonly string[]>();
  for (const { address, spec, phase } of Object.values(nodes)) {
    const further = (spec.nics ?? []).flatMap(({ addresses }) => addresses).map((each) => each.replace(/\/.*/u, ''));
    if (phase !== 'destroyed') names.set(address, [...namesOf(spec), ...further]);
  }
  return names;
}

function factOwners({ ports, run: { provisioning }, state }: JobContext, { records }: NewJob): readonly FactOwner[] {
  const playbooks = provisioning.steps.filter(({ action }) => action.kind === 'playbook' && action.runOn === 'control');
  return provisioning.nodes.map(({ name, hostKey }) => {
    const record = state.nodes[name]?.phase === 'destroyed' ? undefined : state.nodes[name];
    return {
      hostKey,
      instance: factInstance(record, ports.identifiers.sha256),
      results: record?.provisioning?.results ?? [],
      hasPlayed: playbooks.some((step) => findResult(provisioning, step, name, record?.provisioning) !== undefined),
      isDue: records.some((due) => due.name === name),
    };
  });
}

/** Fails only if Ansible was not started. */
export async function runPlaybookOnHost(
  context: JobContext,
  job: NewJob,
  output: { readonly add: (text: string) => void },
): Promise<Result<StepEnd>> {
  const { ports, run } = context;
  const { step } = job;
  if (step.action.kind !== 'playbook') throw new Error(`step ${step.name} cannot run on the host`);

  return ports.stepHost.runPlaybook({
    inventory: run.provisioning.inventory,
    hosts: await ansibleHosts(context, step),
    blockedHosts: run.provisioning.blockedHosts,
    policy: run.provisioning.policy,
    peers: findPeers(context, job),
    facts: { run: { digest: job.attempt.digest, at: ports.clock.now() }, nodes: factOwners(context, job) },
    ...playbookSettings(step),
    arguments: [...playbookOptions(context, job), step.action.path],
    addedArguments: job.addedArguments,
    terminal: job.terminal === true ? { secrets: run.secrets.masked } : undefined,
    variables: stepVariables(context, step),
    timeoutSeconds: step.timeoutSeconds,
    signal: run.signal,
    onOutput: output.add,
  });
}

/** The limit keeps the playbook away from nodes that have run it, and from the real machines of the inventory. */
function playbookOptions({ run }: JobContext, { step, records }: NewJob): readonly string[] {
  const hosts = run.provisioning.nodes.filter(({ name }) => records.some((record) => record.name === name));
  const local = step.action.kind === 'playbook' && step.action.skipsLocalhost === true ? [] : ['localhost'];
  const limit = [...hosts.map(({ hostKey }) => hostKey), ...local].join(',');
  return [`--limit=${limit}`, ...(step.sudo ? ['--become'] : [])];
}

/** The step's running nodes outside the limit. A run on all of its nodes would have their facts. */
function findPeers({ run, state }: JobContext, { step, records }: NewJob): readonly string[] {
  const peers = run.provisioning.nodes.filter(({ name }) => {
    const record = state.nodes[name];
    return (
      step.digests.has(name) && record !== undefined && isRunning(record) && records.every((due) => due.name !== name)
    );
  });
  return peers.map(({ hostKey }) => hostKey);
}

/** An edited address takes effect only with a recreate. */
function actualNodes({ run, state }: JobContext): JobContext['run']['provisioning']['nodes'] {
  return run.provisioning.nodes.map((node) => {
    const record = state.nodes[node.name];
    return record === undefined || record.phase === 'destroyed' ? node : { ...node, address: record.address };
  });
}

function ansibleHosts(context: JobContext, step: ProvisionStep): Promise<readonly AnsibleHost[]> {
  const hosts = actualNodes(context).map(async ({ name, hostKey, address }): Promise<AnsibleHost> => {
    const record = context.state.nodes[name];
    const target = record === undefined || record.phase === 'destroyed' ? null : sshEndpoint(record);
    if (record === undefined || target?.ok !== true) return { hostKey, address, connection: null };
    // A silent node outside the step must not delay it.
    const privateInterface = await findPrivateInterface(context, record, step.digests.has(name));
    return {
      hostKey,
      address,
      connection: target.value,
      guestSshPorts: guestSshPorts(record),
      ...appliedHostFields(context.state.lab?.applied[name]?.spec),
      ...(privateInterface !== undefined && { privateInterface }),
    };
  });
  return Promise.all(hosts);
}

/** An earlier step can have moved the address to a bridge or a bond. Asking the guest costs a login, so it is optional. */
async function findPrivateInterface(
  context: JobContext,
  record: NodeRecord,
  asksGuest: boolean,
): Promise<string | undefined> {
  const recorded = record.guestSetup.outputs.privateInterface ?? undefined;
  if (recorded !== undefined && !asksGuest) return recorded;
  const target = guestTarget(record);
  const wait = { timeoutMs: loginRoundMs, signal: context.run.signal };
  const ready = target.ok ? await context.ports.guest.awaitReady(target.value, wait) : target;
  const nic = { address: record.address, mac: macOf(context, record, 'private') };
  return (ready.ok ? inventoryInterface(ready.value.info, nic) : undefined) ?? recorded;
}

function macOf({ ports, state }: JobContext, record: NodeRecord, nic: Nic): string {
  if (state.lab === null) throw new Error('the state has no lab');
  return nodeMac(record, nic, { labId: state.lab.id, sha256: ports.identifiers.sha256 });
}

function stepVariables({ run }: JobContext, { name, env }: ProvisionStep): Variables {
  return { ...literalVariables(env), ...run.secrets.byStep.get(name) };
}

function literalVariables(env: StepEnvironment): Variables {
  return Object.fromEntries(
    Object.entries(env).filter((entry): entry is [string, string] => typeof entry[1] === 'string'),
  );
}

function openPayload({ run, payloads }: JobContext, step: ProvisionStep): Promise<Result<Payload>> {
  const tree = sentTree(run.provisioning, step);
  if (tree === null) throw new Error(`step ${step.name} sends no files`);
  return payloads.open(tree);
}
