// Chooses the SSH agent to forward to a node, and explains why it cannot serve.
import { createHash } from 'node:crypto';
import { resolve } from 'node:path';
import type { Event } from '../core/events.ts';
import type { SshAgent } from '../core/guest/ssh.ts';
import { forwardsAgent } from '../core/spec/sessions.ts';
import { composeSshAgent } from './compose.ts';
import type { OperationContext } from './context.ts';
import { loadManifest } from './manifest.ts';
import { userSshConfig } from './user-ssh-config.ts';

export type Caller = Pick<OperationContext, 'env' | 'cwd' | 'signal'>;

interface AgentChoice {
  readonly agent?: SshAgent;
  /** Why there is no agent, or why it may not be the configured one. */
  readonly problem?: string;
}

/** Takes the agent that `ssh NODE` would use: the one that `IdentityAgent` names, or else `SSH_AUTH_SOCK`. */
export async function findAgent(node: string, caller: Caller): Promise<AgentChoice> {
  const { env, signal } = caller;
  const { path: config, accountConfig } = userSshConfig(env);
  const setting = await (await composeSshAgent()).readIdentityAgent({ host: node, config, accountConfig, env, signal });
  if (setting === null || setting === 'SSH_AUTH_SOCK') return agentInVariable('SSH_AUTH_SOCK', caller);
  if (typeof setting !== 'string') return { ...agentInVariable('SSH_AUTH_SOCK', caller), ...setting };
  if (setting === 'none') return { problem: `${config} sets IdentityAgent to none` };
  return setting.startsWith('$') ? agentInVariable(setting.slice(1), caller) : agentAt(setting, caller);
}

function agentInVariable(name: string, caller: Caller): AgentChoice {
  const path = caller.env[name] ?? '';
  return path === '' ? { problem: `${name} is not set` } : agentAt(path, caller);
}

/** The path becomes absolute, because ssh runs in another directory. */
function agentAt(path: string, { cwd }: Caller): AgentChoice {
  const socket = resolve(cwd ?? '/', path);
  return { agent: { socket, id: createHash('sha256').update(socket).digest('hex').slice(0, 6) } };
}

/** Returns the notes about an agent that a guest cannot use. `option` is what asked for the agent. */
export async function checkAgent({ agent, problem }: AgentChoice, option: string): Promise<readonly string[]> {
  if (agent === undefined) return [`${option} has no agent to forward, because ${problem ?? 'none was found'}`];
  const notes = problem === undefined ? [] : [`${option} forwards the agent of SSH_AUTH_SOCK, because ${problem}`];
  const state = await (await composeSshAgent()).probeAgent(agent.socket);
  if (state === 'unreachable')
    notes.push(`${option} has no agent to forward, because none listens at ${agent.socket}. Start your agent`);
  if (state === 'empty')
    notes.push(
      `${option} forwards the agent at ${agent.socket}, which has no key. Add a key to it, or name another agent with IdentityAgent in ~/.ssh/config`,
    );
  return notes;
}

/** Checks the agents of the lab's nodes that have `vm_forward_agent`, with one note for each problem. */
export async function checkLabAgents(context: OperationContext): Promise<readonly Event[]> {
  const notes = new Set<string>();
  const nodes = await forwardingNodes(context);
  const check = async (node: string) => checkAgent(await findAgent(node, context), 'vm_forward_agent');
  for (const text of (await Promise.all(nodes.map(check))).flat()) notes.add(text);
  return [...notes].map((text) => ({ kind: 'note', text }));
}

async function forwardingNodes(context: OperationContext): Promise<readonly string[]> {
  const server = context.selected?.remote?.server;
  if (server !== undefined) return nodesWithAgent(server, context);
  const ports = context.readOnlyPorts();
  const state = ports.ok ? await ports.value.store.read() : ports;
  const applied = state.ok ? Object.values(state.value?.lab?.applied ?? {}) : [];
  return applied.filter(forwardsAgent).map(({ spec }) => spec.name);
}

/** The server's word is not enough to hand it the agent. The manifest on this machine must also ask for that. */
export async function nodesWithAgent(server: string, context: OperationContext): Promise<readonly string[]> {
  const ports = context.readOnlyPorts();
  const location = { file: null, cwd: context.cwd };
  const manifest = ports.ok ? await loadManifest(ports.value, location, { name: server, home: null }) : ports;
  return manifest.ok ? manifest.value.desired.nodes.filter(forwardsAgent).map(({ spec }) => spec.name) : [];
}
