import type { SshConfigPorts } from '../../../src/engine/guests/guest-access.ts';
import { runCommand } from '../../../src/cli/run-command.ts';
import { createHash } from 'node:crypto';
import { resolve } from 'node:path';
import { PassThrough } from 'node:stream';
import { suggestionOptionsAfter } from '../../../src/cli/run.ts';
import type { LabPorts } from '../../../src/lab/environment.ts';
import type { Command, Invocation } from '../../../src/cli/command.ts';
import { commands } from '../../../src/cli/command-table.ts';
import { present } from '../../../src/cli/output.ts';
import { parseCommandLine } from '../../../src/cli/parse.ts';
import { fail, ok } from '../../../src/core/errors/result.ts';
import type { LabState } from '../../../src/core/state/model.ts';
import type { ManifestFiles } from '../../../src/ports/host.ts';
import { lab, type Lab } from '../engine/lab.ts';
import { createCrashTrigger } from '../../crash/crash-trigger.ts';
import { withCrashPoints } from '../../crash/crash-ports.ts';
import { modelPorts } from '../../fakes/model-ports.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { collector } from './collector.ts';

export interface ModelCliResult {
  readonly exit: number;
  readonly answer: JsonOutput;
  readonly stderr: string;
}

/** The fields of the JSON output that tests read. */
export interface JsonOutput {
  readonly error?: string;
  readonly reason?: string;
  readonly message?: string;
  readonly nodes?: readonly unknown[];
  readonly retained?: readonly unknown[];
  readonly next?: readonly string[];
  readonly failures?: readonly {
    readonly reason: string;
    readonly message: string;
    readonly nodes: readonly string[];
  }[];
  readonly planHash?: string;
  readonly note?: string | null;
  readonly blocked?: readonly unknown[];
}

/** Runs the real commands against a model host and in-memory manifests. */
export interface ModelCli extends Lab {
  /** Manifest text by the file name given to `-f`. `paddock.yml` is discovered automatically. */
  readonly manifests: Map<string, string>;
  /** Runs a command with `--json`. Accepts an argument list or an unquoted line, optionally starting with `paddock`. */
  readonly run: (line: string | readonly string[]) => Promise<ModelCliResult>;
  /**
   * Runs a command in a simulated process that is killed at the first point matching `where`, by name or index.
   * Returns that point, or null if the command finished.
   */
  readonly killedAt: (line: string, where: string | number) => Promise<string | null>;
  readonly state: () => LabState | null;
}

export function modelCli(it: Lab = lab()): ModelCli {
  const manifests = new Map<string, string>();
  const run: ModelCli['run'] = (line) => runLine(typeof line === 'string' ? wordsOf(line) : line, { ...it, manifests });
  const killedAt: ModelCli['killedAt'] = (line, where) => {
    const trigger = createCrashTrigger(typeof where === 'number' ? where : null);
    return new Promise((resolve, reject) => {
      const reach = (point: string): Promise<void> => {
        if (typeof where === 'number' || !`${point} `.startsWith(`${where} `)) return trigger.reach(point);
        resolve(point);
        return new Promise<void>(() => undefined);
      };
      const ports = withCrashPoints(modelPorts(it.host, { store: it.store, pid: 2, firstIdentifier: 3_000 }), {
        reach,
      });
      void trigger.death.then(resolve);
      void runLine(wordsOf(line), { ...it, ports, manifests }).then(() => {
        resolve(null);
      }, reject);
    });
  };
  return { ...it, manifests, run, killedAt, state: () => it.store.history.at(-1) ?? null };
}

/** A model with this manifest, on which the commands have succeeded. */
export async function cliAfter(manifest: string, ...lines: readonly string[]): Promise<ModelCli> {
  const cli = modelCli();
  cli.manifests.set('paddock.yml', manifest);
  for (const line of lines) {
    const { exit, stderr } = await cli.run(line);
    if (exit !== 0) throw new Error(`${line} exited with ${exit}: ${stderr}`);
  }
  return cli;
}

/** Returns an independent copy of the model. */
export async function copyOf(cli: ModelCli): Promise<ModelCli> {
  const other = lab();
  for (const [file, content] of cli.host.files) other.host.files.set(file, content);
  for (const [uuid, vm] of cli.host.vms) other.host.vms.set(uuid, { ...vm });
  for (const uuid of cli.host.pinned) other.host.pinned.add(uuid);
  other.host.nextPid = cli.host.nextPid;
  const state = cli.state();
  if (state !== null) await other.store.commit(null, state);
  const copy = modelCli({ ...other, ports: modelPorts(other.host, { store: other.store, firstIdentifier: 5_000 }) });
  for (const [file, text] of cli.manifests) copy.manifests.set(file, text);
  return copy;
}

type World = Lab & {
  readonly manifests: ReadonlyMap<string, string>;
  readonly signal?: AbortSignal;
  readonly env?: NodeJS.ProcessEnv;
};

function wordsOf(line: string): readonly string[] {
  return line.split(' ').filter((word, index) => word !== '' && !(index === 0 && word === 'paddock'));
}

async function runLine(words: readonly string[], world: World): Promise<ModelCliResult> {
  const parsed = parseCommandLine(['--json', ...words], commands);
  const out = collector();
  const err = collector();
  const file = parsed.kind === 'run' ? parsed.input.options['file'] : undefined;
  const commandOptions = { file: typeof file === 'string' ? file : null, home: null };
  const streams = { stdin: new PassThrough().end(), stdout: out.stream, stderr: err.stream };
  const presentation = { format: 'json', streams, color: false } as const;
  if (parsed.kind !== 'run') {
    const failures = parsed.kind === 'invalid' ? parsed.failures : [];
    const exit = await present(
      { kind: 'failed', failures, report: null },
      { ...presentation, commandOptions, failureExit: null },
    );
    return { exit, answer: JSON.parse(out.text()) as JsonOutput, stderr: err.text() };
  }
  const { command, input } = parsed;
  const invocation = invocationOf(command, { input, commandOptions, streams, world });
  const outcome = await runCommand(command, invocation);
  const exit = await present(outcome, {
    ...presentation,
    commandOptions: await suggestionOptionsAfter(outcome, { command, invocation }),
    failureExit: command.failureExit ?? null,
  });
  return { exit, answer: JSON.parse(out.text()) as JsonOutput, stderr: err.text() };
}

interface Running {
  readonly input: Pick<Parameters<Command['run']>[0], 'arguments' | 'options'>;
  readonly commandOptions: { readonly file: string | null; readonly home: null };
  readonly streams: Invocation['environment']['streams'];
  readonly world: World;
}

/** The context in which an operation runs on the model. */
export function contextOf(world: World) {
  const files = manifestsIn(world.manifests);
  const ports = { ...world.ports, manifests: files, console: null } as unknown as LabPorts;
  const { identifiers, layout, store, processes, hypervisor } = ports;
  const inspection = () => Promise.resolve(ports);
  const cachedAccelerator = () => hypervisor.cachedAccelerator('amd64');
  return {
    // The records of accepted access are real files.
    env: { HOME: temporaryDirectory('paddock-home-'), ...world.env },
    cwd: '/work',
    signal: world.signal ?? new AbortController().signal,

    sshConfigPorts: () => ok(ports as unknown as SshConfigPorts),
    readOnlyPorts: () =>
      ok({
        identifiers,
        layout,
        store,
        processes,
        routing: ports.routing,
        manifests: files,
        inspection,
        cachedAccelerator,
      }),
    ports: () => Promise.resolve(ok(ports)),
  };
}

function invocationOf(command: Command, { input, commandOptions, streams, world }: Running): Invocation {
  const global = { format: 'json', verbose: false, home: null } as const;
  return { ...input, ...contextOf(world), commandOptions, global, environment: { streams }, color: false };
}

function manifestsIn(texts: ReadonlyMap<string, string>): ManifestFiles {
  return {
    read: ({ file }) => {
      const name = file?.replace(/^\/work\//u, '') ?? 'paddock.yml';
      const text = texts.get(name);
      if (text === undefined)
        return Promise.resolve(
          fail({ reason: 'manifest_not_found', searchedPaths: [name], isExplicit: file !== null } as const),
        );
      const sha256 = createHash('sha256').update(text).digest('hex');
      return Promise.resolve(ok({ file: name, path: `/work/${name}`, folder: '/work', text, sha256 }));
    },
    expandPath: async (path, directory) => resolve(directory, path),
    inspectShare: async (realPath) => ({ realPath, git: null, gitExtensions: [], borrowed: [], blocked: [] }),
    readVarsFiles: () => Promise.resolve(ok([])),
    readUserData: () => Promise.resolve(ok(new Map())),
  };
}
