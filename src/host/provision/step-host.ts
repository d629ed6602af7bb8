// Implements the StepHost port.
import { appendFileSync, closeSync, constants, openSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { renderBlockingInventory, renderFactsPlaybook, renderStepInventory } from '../../core/guest/ansible.ts';
import { absoluteSshFiles, checkSshPath } from '../../core/guest/ssh.ts';
import type { StepEnd } from '../../core/provision/launch.ts';
import type { SecretSource, Variables } from '../../core/provision/model.ts';
import { addsInventory } from '../../core/provision/playbook-arguments.ts';
import type { HostEnvironment } from '../../core/provision/settings.ts';
import type { Programs } from '../../ports/host.ts';
import type { PlaybookRequest, Secret, StepHost } from '../../ports/provision.ts';
import type { Layout } from '../../ports/state.ts';
import { fileFailure } from '../files/fs.ts';
import { expandPath } from '../files/inputs.ts';
import { anyExitStatus, isInstalled, searchPath } from '../system/exec.ts';
import { checkSize, pack, readRegularFile } from './files.ts';

const ansible = { executable: 'ansible-playbook', packages: 'ansible-core' } as const;
/** All variables of a step reach the guest in one environment variable, which Linux limits to 128 KiB. */
const maxSecretBytes = 32 * 1024;

/** `layout` locates the keys with which a playbook reaches the guests. */
export function createStepHost(programs: Programs, env: HostEnvironment, layout: Layout): StepHost {
  return {
    readSecret: (source, directory) => readSecret(source, directory, env),
    pack,
    checkSize,
    requireAnsible() {
      return isInstalled(env, ansible.executable)
        ? ok(undefined)
        : fail(failure('tool_missing', { tool: ansible.executable, packages: ansible.packages }));
    },
    runPlaybook: (request) => runPlaybook(programs, { env, layout }, request),
    appendLog,
  };
}

async function readSecret(source: SecretSource, directory: string, env: HostEnvironment): Promise<Secret> {
  if ('fromEnv' in source) {
    const value = env[source.fromEnv];
    if (value !== undefined && value !== '') return { value };
    return { problem: `the variable ${source.fromEnv} is ${value === '' ? 'empty' : 'not set'}` };
  }
  const file = (await expandPath(source.fromFile, directory)) ?? source.fromFile;
  const bytes = await readRegularFile(file, maxSecretBytes);
  if (typeof bytes === 'string') return { problem: `${file} ${bytes}` };
  // The decoder drops a byte order mark.
  const value = new TextDecoder().decode(bytes).replace(/\r?\n$/u, '');
  if (/[\0\uFFFD]/u.test(value)) return { problem: `${file} is not UTF-8 text` };
  return value === '' ? { problem: `${file} is empty` } : { value };
}

async function runPlaybook(
  programs: Programs,
  { env, layout }: { readonly env: HostEnvironment; readonly layout: Layout },
  request: PlaybookRequest,
): Promise<Result<StepEnd>> {
  const { inventory, peers, galaxy, timeoutSeconds, signal } = request;
  const usable = checkSshPath(layout.home);
  if (!usable.ok) return usable;
  let directory: string | null = null;
  try {
    directory = await mkdtemp(join(tmpdir(), 'paddock-ansible-'));
    const manifest = inventory.path ?? join(directory, 'manifest.yml');
    const connections = join(directory, 'connections.yml');
    if (inventory.path === null) await writeFile(manifest, inventory.text);
    await writeFile(connections, renderStepInventory(request, absoluteSshFiles(layout)));
    const facts = join(directory, 'facts.yml');
    if (peers.length > 0) await writeFile(facts, renderFactsPlaybook(peers));
    const args = peers.length > 0 ? request.arguments.toSpliced(-1, 0, facts) : request.arguments;
    const own = await writeStepOptions(request, directory);
    const deadline = performance.now() + timeoutSeconds * 1000;
    const run = (executable: string, words: readonly string[]): ReturnType<Programs['relay']> =>
      programs.relay({
        executable,
        packages: ansible.packages,
        arguments: words,
        cwd: inventory.directory,
        env: ansibleEnvironment(env, request.variables),
        accept: anyExitStatus,
        timeoutMs: Math.max(1, Math.round(deadline - performance.now())),
        killOnParentExit: true,
        signal,
        onOutput: ({ text }) => {
          request.onOutput(text);
          return Promise.resolve();
        },
      });
    let exit = galaxy === undefined ? ok(0) : await run('ansible-galaxy', galaxy);
    if (exit.ok && exit.value === 0)
      exit = await run(ansible.executable, ['-i', manifest, ...own, '-i', connections, ...args]);
    if (exit.ok) return ok({ kind: 'exit', status: exit.value });
    const [problem] = exit.failures;
    if (problem?.reason === 'interrupted') return ok({ kind: 'cancelled' });
    return problem?.reason === 'command_failed' ? ok({ kind: problem.command.timedOut ? 'late' : 'unknown' }) : exit;
  } catch (error) {
    if (!(error instanceof Error && 'code' in error)) throw error;
    return fail(fileFailure(error, { path: directory ?? tmpdir(), doing: 'write the inventory' }));
  } finally {
    if (directory !== null) await rm(directory, { recursive: true, force: true });
  }
}

/** Returns the arguments for the step's `extra_vars` and `args`. A file keeps the variables out of the process list. */
async function writeStepOptions(
  { hosts, extraVars, stepArguments = [] }: PlaybookRequest,
  directory: string,
): Promise<readonly string[]> {
  const args = [...stepArguments];
  if (extraVars !== undefined) {
    const file = join(directory, 'extra-vars.yml');
    await writeFile(file, extraVars, { mode: 0o600 });
    args.unshift(`--extra-vars=@${file}`);
  }
  if (addsInventory(stepArguments)) {
    const file = join(directory, 'other-hosts.yml');
    await writeFile(file, renderBlockingInventory(hosts));
    args.push('-i', file);
  }
  return args;
}

/** The step's `PATH` precedes that of the host, in which `requireAnsible` has found Ansible. */
function ansibleEnvironment(env: HostEnvironment, { PATH: stepPath = '', ...variables }: Variables): Variables {
  const set = Object.entries(env).filter((entry): entry is [string, string] => entry[1] !== undefined);
  return {
    // Ansible refuses the C locale, which other programs get.
    LANG: process.platform === 'darwin' ? 'en_US.UTF-8' : 'C.UTF-8',
    LC_ALL: '',
    ...Object.fromEntries(set),
    PATH: `${stepPath === '' ? '' : `${stepPath}:`}${searchPath(env['PATH'])}`,
    PYTHONUNBUFFERED: '1',
    // Without the second inventory, Ansible would only warn and dial the addresses on the real network.
    ANSIBLE_INVENTORY_ANY_UNPARSED_IS_FAILED: 'true',
    ...variables,
  };
}

/** Synchronous, so that lines stay in order and a fast guest cannot fill a queue. */
function appendLog(path: string, text: string): void {
  const { O_WRONLY, O_APPEND, O_CREAT, O_NOFOLLOW, O_NONBLOCK } = constants;
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW | O_NONBLOCK, 0o600);
    appendFileSync(descriptor, text);
  } catch {
    // The node may have been destroyed, or the disk may be full. The output is still shown.
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}
