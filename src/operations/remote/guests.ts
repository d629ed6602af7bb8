// Lets this machine's OpenSSH and Ansible reach the guests of a remote lab through the server.
import { type Failure, ok, type Result } from '../../core/errors/result.ts';
import { absoluteSshFiles, checkSshPath, qualifiedName, renderSshConfig } from '../../core/guest/ssh.ts';
import { hostOf } from '../../core/remote/server.ts';
import type { GuestAccess } from '../../engine/guests/guest-access.ts';
import type { LabSshConfig, SshConfigUse } from '../../engine/guests/guests.ts';
import { nodesWithAgent } from '../../lab/agent.ts';
import { composeState } from '../../lab/compose.ts';
import type { OperationContext } from '../../lab/context.ts';
import { createClientPorts, createSessionPorts } from '../../lab/remote/adapters.ts';
import { fetchKeys, type RemoteLab, routeHosts, throughServer } from '../../lab/remote/lab.ts';
import { userSshConfig } from '../../lab/user-ssh-config.ts';
import { type AnsibleRequest, type AnsibleResult, runAnsible } from '../access/ansible.ts';
import type { RequestOf, ResultOf } from '../call.ts';
import { callServer } from './call.ts';
import { Tunnels } from './tunnel.ts';

const trackingTimeoutMs = 60_000;

/** Runs a local operation whose sessions reach the guests through the server. */
export async function withRemoteGuests<T>(
  lab: RemoteLab,
  context: OperationContext,
  run: (context: OperationContext) => Promise<Result<T>>,
): Promise<Result<T>> {
  const state = composeState(lab.environment);
  if (!state.ok) return state;
  const { connection } = lab;
  const tunnels = new Tunnels(lab, {}, () => undefined);
  const guestAccess: GuestAccess = {
    ...createSessionPorts(lab.environment, state.value.layout),
    events: await lab.events(),
    async findGuest({ node, command }) {
      const guest = await callServer(lab, 'find guest', { node, command }, context);
      if (!guest.ok) return guest;
      const inheritedKey = await fetchKeys(lab, guest.value);
      // A session needs no worker, and sshd allows only a few on one connection.
      connection.close();
      if (!inheritedKey.ok) return inheritedKey;
      const { name, instanceId, internet, sessions, unprotected, checkout } = guest.value;
      const forwardAgent =
        sessions?.forwardAgent === true && (await nodesWithAgent(lab.record.server, context)).includes(name);
      return ok({
        name,
        unprotected,
        checkout,
        ...throughServer(lab, guest.value),
        // The shares are those of the server.
        sessions: {
          forwardAgent,
          loginShell: sessions?.loginShell === true,
          workdirs: sessions?.workdirs.filter(({ tag }) => tag === null) ?? [],
          portsSinceMs: sessions?.portsSinceMs,
        },
        ...(instanceId !== undefined && { instanceId }),
        ...(internet === false && { internet }),
        ...(inheritedKey.value !== null && { inheritedKey: inheritedKey.value }),
      });
    },
    async awaitPorts(uuid, { knownAtMs, signal }) {
      // The end of a session must not wait for the server.
      const close = (): void => {
        connection.end();
      };
      signal.addEventListener('abort', close);
      const list = await callServer(lab, 'await ports', { uuid, knownAtMs }, { ...context, signal });
      signal.removeEventListener('abort', close);
      return list.ok ? list.value : null;
    },
    async mirrorPorts(node, ports) {
      const forwards = ports.map((port) => ({ ...port, node }));
      await tunnels.mirror(forwards);
      return forwards.flatMap((forward) => tunnels.localForward(forward) ?? []);
    },
    async overview() {
      const overview = await callServer(lab, 'overview', {}, context);
      return overview.ok ? overview.value : { nodes: [], version: null, hasOpenOperation: false };
    },
  };
  return run({ ...context, guestAccess });
}

export async function readSshConfig(
  lab: RemoteLab,
  context: OperationContext,
  use: SshConfigUse,
): Promise<Result<LabSshConfig>> {
  const state = composeState(lab.environment);
  if (!state.ok) return state;
  const { layout } = state.value;
  const listed = await callServer(lab, 'ssh hosts', {}, context);
  if (!listed.ok) return listed;
  const keys = await fetchKeys(lab);
  if (!keys.ok) return keys;
  const withAgent = listed.value.some(({ forwardAgent }) => forwardAgent)
    ? await nodesWithAgent(lab.record.server, context)
    : [];
  const hosts = listed.value.map((host) => {
    const [node = ''] = host.names;
    const qualified = layout.name === undefined ? [] : [qualifiedName(node, layout.name)];
    // A block for the server's own name would make its proxy command call itself.
    const names = (use === 'install' ? [qualifiedName(node, layout.name)] : [...host.names, ...qualified]).filter(
      (name) => /^[\w.-]+$/u.test(name) && name !== hostOf(lab.record.server),
    );
    const forwardAgent = host.forwardAgent === true && withAgent.includes(node);
    return { ...throughServer(lab, host), names, ...(forwardAgent && { forwardAgent }) };
  });
  const text = renderSshConfig(hosts, { home: layout.home, ...absoluteSshFiles(layout) });
  return text.ok ? ok({ text: text.value, hosts }) : text;
}

/** Updates the configuration if it is installed. */
export async function refreshSshConfig(lab: RemoteLab, context: OperationContext): Promise<readonly Failure[]> {
  const ports = context.sshConfigPorts();
  if (!ports.ok) return [];
  const installed = await ports.value.sshConfig.current();
  if (!installed.ok) return installed.failures;
  if (installed.value === null) return [];
  const config = await readSshConfig(lab, context, 'install');
  if (!config.ok && !config.failures.some(({ reason }) => reason === 'no_deployment')) return config.failures;
  const text = config.ok ? config.value.text : '';
  const written = await ports.value.sshConfig.write(text, userSshConfig(context.env).path);
  return written.ok ? [] : written.failures;
}

export async function readInventory(
  lab: RemoteLab,
  request: RequestOf<'inventory'>,
  context: OperationContext,
): Promise<Result<ResultOf<'inventory'>>> {
  const state = composeState(lab.environment);
  if (!state.ok) return state;
  const { layout } = state.value;
  const usable = checkSshPath(layout.home);
  if (!usable.ok) return usable;
  const hosts = await callServer(lab, 'ansible hosts', request, context);
  if (!hosts.ok) return hosts;
  const keys = await fetchKeys(lab);
  return keys.ok ? ok({ hosts: routeHosts(lab, hosts.value), ...absoluteSshFiles(layout) }) : keys;
}

export async function runAnsibleHere(
  lab: RemoteLab,
  request: AnsibleRequest,
  context: OperationContext,
): Promise<Result<AnsibleResult>> {
  const state = composeState(lab.environment);
  if (!state.ok) return state;
  return runAnsible(request, context, {
    stepHost: createClientPorts(lab.environment, state.value.layout).stepHost,
    events: await lab.events(),
    findManifest: () => callServer(lab, 'manifest path', {}, context),
    readMarker: () => callServer(lab, 'rehearsal marker', {}, context),
    async findTargets(query) {
      const targets = await callServer(lab, 'ansible targets', query, context);
      if (!targets.ok) return targets;
      const keys = await fetchKeys(lab);
      return keys.ok ? ok({ ...targets.value, hosts: routeHosts(lab, targets.value.hosts) }) : keys;
    },
    checkGuests: (nodes) => callServer(lab, 'check guests', nodes, context),
    // It also follows an interrupted run.
    trackHandlers: (run) =>
      callServer(lab, 'track handlers', run, { ...context, signal: AbortSignal.timeout(trackingTimeoutMs) }),
    readNetworkLog: () => callServer(lab, 'network log', {}, context),
  });
}
