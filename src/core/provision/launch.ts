// The protocol of run-step.sh, and the variables that it gives to every step.
import type { NodeName } from '../base/primitives.ts';
import type { Failure, Result } from '../errors/result.ts';
import { findFullMountPoint } from '../guest/copy.ts';
import type { Provisioning, Variables } from './model.ts';
import { newline, payloadFile, quote, sequence } from './quote.ts';

/** How an attempt ended. run-step.sh describes the kinds. */
export type StepEnd = (
  | { readonly kind: 'exit'; readonly status: number }
  | { readonly kind: 'earlier'; readonly id: string }
  | { readonly kind: 'late' | 'cancelled' | 'absent' | 'unknown' }
) & {
  /** After a failure: the file system that holds the step's files, if it is full. */
  readonly fullMountPoint?: string;
  /** The free space, if the payload does not fit. */
  readonly shortage?: { readonly neededBytes: number; readonly freeBytes: number };
  /** Why the host could not send the whole payload. */
  readonly unsent?: readonly Failure[];
};

/** Every chunk of a packed tree but the last has this size. */
export const payloadChunkBytes = 512 * 1024;

/** The files of a step, which need not fit in memory. */
export interface Payload {
  readonly sizeBytes: number;
  /** Each call starts at the beginning. A failure is the last item, and comes before the last byte. */
  read(): AsyncIterable<Result<Uint8Array>>;
  /** Frees a temporary copy. */
  close?(): Promise<void>;
}

/** run-step.sh receives the payload in blocks of this size. */
const blockBytes = 65_536;

export interface StepLaunch {
  /** Shell text on one line. It finds the payload in `payloadFile`. */
  readonly command: string;
  readonly variables: Variables;
  /** `settings` stands for the bundled script that applies guest settings. */
  readonly payload: Uint8Array | Payload | 'settings';
  readonly sudo: boolean;
  /** Runs `command` in a Bash login shell, in which `$0` is also the payload. */
  readonly login?: true;
  /** `command` runs no code of the user, so it needs no address space randomization; see `fastShell`. */
  readonly isInternal?: true;
  readonly timeoutSeconds: number;
  /** Identifies the step in the guest. */
  readonly key: string;
  /** The state has no result for the step, so the guest must not have run it either. */
  readonly isFirst: boolean;
  readonly hasSecrets: boolean;
}

/**
 * The lines that precede the payload on stdin. The launch text needs the guest's programs, so the step's `PATH` waits in
 * `$paddock_path` until the user's code starts.
 */
export function renderStepInput(launch: StepLaunch, payloadBytes: number): string {
  const { timeoutSeconds, key, isFirst, hasSecrets } = launch;
  // mksh calculates with 32 bits.
  const size = [payloadBytes, Math.floor(payloadBytes / blockBytes), payloadBytes % blockBytes];
  const header = [timeoutSeconds, ...size, key, isFirst ? 'first' : 'again', hasSecrets ? 'secret' : 'public'];
  if (launch.isInternal === true) header.push('internal');
  const assignments = Object.entries(launch.variables).map(
    ([name, value]) => `${name === 'PATH' ? 'paddock_path' : `export ${name}`}=${quote(value)}; `,
  );
  const text = `${assignments.join('')}${launch.command}`;
  return `${header.join(' ')}\n${launch.login === true ? inLoginShell(text) : text}\n`;
}

/**
 * The profiles run before `text`, so they cannot override its variables or its directory. The text holds secrets, so it
 * is not an argument. The subshell keeps `exit` from running ~/.bash_logout, which can change the status.
 */
function inLoginShell(text: string): string {
  const handOver = `export PADDOCK_PWD="$PWD" PADDOCK_NEWLINE=${newline} PADDOCK_LAUNCH=${quote(text)}`;
  const afterProfiles = sequence(
    'builtin cd "$PADDOCK_PWD" || exit',
    // Restores the two arguments of the launch text, and adds the text itself as the third.
    'set -- "$0" "$PADDOCK_NEWLINE" "$PADDOCK_LAUNCH"',
    'unset PADDOCK_PWD PADDOCK_NEWLINE PADDOCK_LAUNCH',
    '(eval "$3")',
  );
  return sequence(handOver, `exec bash -l -c ${quote(afterProfiles)} ${payloadFile}`);
}

/** Null if the session ended without an outcome. A start-up file can leave an unfinished line before it. */
export function parseStepEnd(stderr: string): StepEnd | null {
  const [, kind, value = ''] = /paddock-step: (\w+)(?: ([\da-f-]+))?$/mu.exec(stderr) ?? [];
  const fullMountPoint = findFullMountPoint(stderr);
  const [, needed, freeKiB] = /paddock-shortage: (\d+) (\d+)$/mu.exec(stderr) ?? [];
  const disk = {
    ...(fullMountPoint !== null && { fullMountPoint }),
    ...(needed !== undefined && { shortage: { neededBytes: Number(needed), freeBytes: Number(freeKiB) * 1024 } }),
  };
  if (kind === 'exit') return { kind, status: Number(value), ...disk };
  if (kind === 'earlier') return { kind, id: value };
  return kind === 'late' || kind === 'cancelled' || kind === 'absent' || kind === 'unknown' ? { kind, ...disk } : null;
}

/** The variables that describe the node and the lab to a step. */
export function labVariables({ nodes, groups }: Provisioning, node: NodeName): Variables {
  const addresses = new Map(nodes.map(({ name, address }) => [name, address]));
  const variables: Record<string, string> = {
    ...nodes.find(({ name }) => name === node)?.proxyVariables,
    PADDOCK_NODE: node,
    PADDOCK_ADDRESS: addresses.get(node) ?? '',
    PADDOCK_GROUPS: [...groups.keys()].filter((group) => groups.get(group)?.includes(node)).join(' '),
  };
  for (const [group, members] of groups) {
    const suffix = group.toUpperCase().replaceAll(/\W/gu, '_');
    variables[`PADDOCK_NODES_${suffix}`] = members.join(' ');
    variables[`PADDOCK_ADDRESSES_${suffix}`] = members.map((member) => addresses.get(member)).join(' ');
  }
  return variables;
}
