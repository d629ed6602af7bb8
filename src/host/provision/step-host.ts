// Implements the StepHost port.
import { appendFileSync, closeSync, constants, existsSync, openSync } from 'node:fs';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { renderBlockingInventory, renderFactsPlaybook, renderStepInventory } from '../../core/guest/ansible.ts';
import { absoluteSshFiles, checkSshPath, type SshFiles } from '../../core/guest/ssh.ts';
import type { StepEnd } from '../../core/provision/launch.ts';
import type { SecretSource, Variables } from '../../core/provision/model.ts';
import { addsInventory } from '../../core/provision/playbook-arguments.ts';
import { renderHostRoutes } from '../../core/provision/playbook-routes.ts';
import type { HostEnvironment } from '../../core/provision/settings.ts';
import { labDirectories } from '../../core/state/paths.ts';
import type { Programs } from '../../ports/host.ts';
import type { PlaybookRequest, Secret, StepHost } from '../../ports/provision.ts';
import type { Layout } from '../../ports/state.ts';
import { errorCode, fileFailure } from '../files/fs.ts';
import { expandPath } from '../files/inputs.ts';
import { anyExitStatus, isInstalled, searchPath } from '../system/exec.ts';
import { loadFacts } from './fact-cache.ts';
import { checkSize, pack, readRegularFile } from './files.ts';

const ansible = { executable: 'ansible-playbook', packages: 'ansible-core' } as const;
const scriptNames = ['run-playbook.sh', 'ssh.sh', 'paddock_step.py', 'paddock_history.py'];
/** All variables of a step reach the guest in one environment variable, which Linux limits to 128 KiB. */
const maxSecretBytes = 32 * 1024;

/** `layout` locates the keys with which a playbook reaches the guests, and `scripts` is the path of qemu/ansible. */
export function createStepHost(programs: Programs, env: HostEnvironment, layout: Layout, scripts: string): StepHost {
  return {
    readSecret: (source, directory) => readSecret(source, directory, env),
    pack,
    checkSize,
    requireAnsible() {
      return isInstalled(env, ansible.executable)
        ? ok(undefined)
        : fail(failure('tool_missing', { tool: ansible.executable, packages: ansible.packages }));
    },
    runPlaybook: (request) => runPlaybook(programs, { env, layout, scripts }, request),
    async readAnsibleScripts() {
      const read = async (name: string): Promise<[string, string]> => [
        name,
        await readFile(join(scripts, name), 'utf8'),
      ];
      return Object.fromEntries(await Promise.all(scriptNames.map(read)));
    },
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
  { env, layout, scripts }: { readonly env: HostEnvironment; readonly layout: Layout; readonly scripts: string },
  request: PlaybookRequest,
): Promise<Result<StepEnd>> {
  const { inventory, galaxy, timeoutSeconds, signal } = request;
  const usable = checkSshPath(layout.home);
  if (!usable.ok) return usable;
  let directory: string | null = null;
  try {
    directory = await mkdtemp(resolve(tmpdir(), 'paddock-ansible-'));
    const files = absoluteSshFiles(layout);
    const args = await writeStepFiles(request, directory, files);
    const facts = { saved: layout.absolute(labDirectories.facts), working: join(directory, 'facts') };
    const saveFacts = await loadFacts(facts, request.facts);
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
      exit = await run('/bin/sh', [join(scripts, 'run-playbook.sh'), directory, facts.working, ...args]);
    // The lab may have been purged meanwhile. The playbook has run, so an error must not hide its outcome.
    if (existsSync(files.loginKey)) {
      await saveFacts().catch((error: unknown) => {
        request.onOutput(`paddock: cannot save the cached facts in ${facts.saved}: ${errorCode(error)}\n`);
      });
    }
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

/** Returns the arguments of ansible-playbook. */
async function writeStepFiles(
  request: PlaybookRequest,
  directory: string,
  files: SshFiles,
): Promise<readonly string[]> {
  const { inventory, hosts, peers } = request;
  const manifest = inventory.path ?? join(directory, 'manifest.yml');
  const connections = join(directory, 'connections.yml');
  if (inventory.path === null) await writeFile(manifest, inventory.text);
  await writeFile(connections, renderStepInventory(request, files));
  await writeFile(join(directory, 'routes.sh'), renderHostRoutes(hosts, files));
  const facts = join(directory, 'facts.yml');
  if (peers.length > 0) await writeFile(facts, renderFactsPlaybook(peers));
  const args = peers.length > 0 ? request.arguments.toSpliced(-1, 0, facts) : request.arguments;
  return ['-i', manifest, ...(await writeStepOptions(request, directory)), '-i', connections, ...args];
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
