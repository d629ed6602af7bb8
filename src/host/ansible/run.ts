// Runs Ansible on this machine with the protection in ansible/, for a playbook step or for the user's own command.
import { existsSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { absoluteSshFiles, checkSshPath } from '../../core/guest/ssh.ts';
import type { StepEnd } from '../../core/provision/launch.ts';
import { secretPatterns } from '../../core/provision/masking.ts';
import type { Variables } from '../../core/provision/model.ts';
import { extractLimit } from '../../core/ansible/playbook-arguments.ts';
import {
  type HostPaths,
  type PluginSettings,
  renderFactsPlaybook,
  renderHostLab,
} from '../../core/ansible/playbook-lab.ts';
import { renderHostRoutes } from '../../core/ansible/playbook-routes.ts';
import type { HostEnvironment } from '../../core/provision/settings.ts';
import { labDirectories, labPaths } from '../../core/state/paths.ts';
import type { Programs, RelayRequest } from '../../ports/host.ts';
import type { AnsibleCommand, AnsibleTargets, PlaybookRequest, StepHost } from '../../ports/provision.ts';
import type { Layout } from '../../ports/state.ts';
import { errorCode, fileFailure, readBounded } from '../files/fs.ts';
import { anyExitStatus, type ForegroundRequest, isInstalled, searchPath } from '../system/exec.ts';
import { runInForeground } from '../system/foreground.ts';
import { FactCache } from './fact-cache.ts';

const packages = 'ansible-core';
const commandTimeoutMs = 7 * 24 * 3_600_000;
const maxReportBytes = 64 * 2 ** 20;

interface Dependencies {
  readonly programs: Programs;
  readonly env: HostEnvironment;
  readonly layout: Layout;
  /** The path of ansible/. */
  readonly scripts: string;
}

interface Workspace {
  readonly directory: string;
  readonly manifest: string;
  /** The arguments of /bin/sh that precede Ansible's command line. */
  readonly launcher: readonly string[];
}

export function requireAnsible(env: HostEnvironment, tool: AnsibleCommand['program']): Result<void> {
  return isInstalled(env, tool) ? ok(undefined) : fail(failure('tool_missing', { tool, packages }));
}

/** These options read no inventory, so they need no lab. */
export async function describeAnsible(
  executable: AnsibleCommand['program'],
  option: string,
  { env, cwd, signal }: Pick<Dependencies, 'env'> & Pick<AnsibleCommand, 'cwd' | 'signal'>,
): Promise<Result<number>> {
  const installed = requireAnsible(env, executable);
  const options = { cwd, signal, env: ansibleEnvironment(env, {}), timeoutMs: commandTimeoutMs };
  return installed.ok ? runInForeground({ executable, arguments: [option], ...options }) : installed;
}

export async function runAnsible(deps: Dependencies, command: AnsibleCommand): ReturnType<StepHost['runAnsible']> {
  const { program, inventories, cwd, signal, output } = command;
  const installed = requireAnsible(deps.env, program);
  if (!installed.ok) return installed;
  const options = { cwd, signal, env: ansibleEnvironment(deps.env, {}), timeoutMs: commandTimeoutMs };
  const settings = { inventories, step: null, confinesPlays: true };
  const { exit, report } = await withProtection(deps, command, settings, async ({ directory, launcher }) => {
    // The plugin starts no play while this file exists.
    const hold = join(directory, 'hold');
    await writeFile(hold, '');
    const released = Promise.allSettled([command.guestsReady]).then(() => rm(hold, { force: true }));
    const words = [...launcher, program, ...command.arguments];
    const [status] = await Promise.all([
      run(deps, { ...options, executable: '/bin/sh', arguments: words }, output),
      released,
    ]);
    return status;
  });
  if (!exit.ok && signal.aborted) return ok({ exitCode: null, report });
  return exit.ok ? ok({ exitCode: exit.value, report }) : exit;
}

export async function runPlaybook(deps: Dependencies, request: PlaybookRequest): Promise<Result<StepEnd>> {
  const { galaxy, terminal, addedArguments, signal } = request;
  const limit = extractLimit(request.arguments).limit ?? '';
  const confinesPlays = addedArguments !== undefined || !limit.split(',').includes('localhost');
  const deadline = performance.now() + request.timeoutSeconds * 1000;
  const command = (executable: string, words: readonly string[], variables: Variables = {}): ForegroundRequest => ({
    ...{ executable, arguments: words, cwd: request.inventory.directory, signal },
    env: ansibleEnvironment(deps.env, { ...request.variables, ...variables }),
    timeoutMs: Math.max(1, Math.round(deadline - performance.now())),
  });
  const relay: RelayRequest['onOutput'] = ({ text }) => {
    request.onOutput(text);
    return Promise.resolve();
  };
  const settings = { inventories: [], step: { limit }, confinesPlays };
  const { exit, report } = await withProtection(deps, request, settings, async (workspace) => {
    const installed = galaxy === undefined ? ok(0) : await run(deps, command('ansible-galaxy', galaxy), relay);
    if (!installed.ok || installed.value !== 0) return installed;
    const words = [...workspace.launcher, 'ansible-playbook', ...(await writeStepFiles(request, workspace))];
    if (terminal === undefined) return run(deps, command('/bin/sh', words), relay);
    const secrets = { PADDOCK_SECRETS: JSON.stringify(secretPatterns(terminal.secrets)) };
    return run(deps, command('/bin/sh', words, secrets), 'terminal');
  });
  for (const line of report.split(/^/mu)) if (line !== '') request.onOutput(line);
  if (exit.ok)
    return ok(exit.value !== 0 && signal.aborted ? { kind: 'cancelled' } : { kind: 'exit', status: exit.value });
  const [problem] = exit.failures;
  if (problem?.reason === 'interrupted') return ok({ kind: 'cancelled' });
  return problem?.reason === 'command_failed' ? ok({ kind: problem.command.timedOut ? 'late' : 'unknown' }) : exit;
}

function run(
  { programs }: Dependencies,
  request: ForegroundRequest,
  output: AnsibleCommand['output'],
): Promise<Result<number>> {
  if (output === 'terminal') return runInForeground(request);
  return programs.relay({ ...request, packages, accept: anyExitStatus, killOnParentExit: true, onOutput: output });
}

async function withProtection(
  { layout, scripts }: Dependencies,
  { inventory, hosts, blockedHosts: skipped, policy, facts, isWithoutLab }: AnsibleTargets,
  settings: Pick<PluginSettings, 'inventories' | 'step' | 'confinesPlays'>,
  work: (workspace: Workspace) => Promise<Result<number>>,
): Promise<{ readonly exit: Result<number>; readonly report: string }> {
  const usable = checkSshPath(layout.home);
  if (!usable.ok) return { exit: usable, report: '' };
  let directory: string | null = null;
  try {
    directory = await mkdtemp(resolve(tmpdir(), 'paddock-ansible-'));
    const files = absoluteSshFiles(layout);
    const manifest = inventory.path ?? join(directory, 'manifest.yml');
    if (inventory.path === null) await writeFile(manifest, inventory.text);
    const home = isWithoutLab ? join(directory, 'lab') : layout.home;
    const lab = { ...settings, hosts, skipped, manifest, policy, project: inventory.directory };
    for (const [name, text] of Object.entries(renderHostLab(lab, files, hostPaths(layout, home))))
      await writeFile(join(directory, name), text);
    await writeFile(join(directory, 'routes.sh'), renderHostRoutes(hosts, files));
    const cache = { saved: join(home, labDirectories.facts), working: join(directory, 'facts') };
    const factCache = new FactCache(cache, facts);
    await factCache.load();
    const launcher = [join(scripts, 'run-ansible.sh'), directory, cache.working];
    const exit = await work({ directory, manifest, launcher });
    const read = await readBounded(join(directory, 'report'), maxReportBytes);
    let report = read.kind === 'read' ? new TextDecoder().decode(read.bytes) : '';
    if (read.kind === 'too_large')
      report = `paddock: cannot list the skipped tasks, because the report exceeds ${maxReportBytes} bytes\n`;
    // The lab may have been purged meanwhile. Ansible has run, so an error must not hide its outcome.
    if (!isWithoutLab && existsSync(files.loginKey)) {
      await factCache.save().catch((error: unknown) => {
        report += `paddock: cannot save the cached facts in ${cache.saved}: ${errorCode(error)}\n`;
      });
    }
    return { exit, report };
  } catch (error) {
    if (!(error instanceof Error && 'code' in error)) throw error;
    return {
      exit: fail(fileFailure(error, { path: directory ?? tmpdir(), doing: 'write the inventory' })),
      report: '',
    };
  } finally {
    if (directory !== null) await rm(directory, { recursive: true, force: true, maxRetries: 3 });
  }
}

function hostPaths(layout: Layout, home: string): HostPaths {
  return {
    passwords: { directory: join(home, labPaths.passwords), seedFile: join(layout.cache, 'password-seed') },
    ownDirectories: [layout.home, layout.cache, ...layout.runtimeDirectories],
  };
}

/** Returns the arguments of ansible-playbook. A file keeps the `extra_vars` out of the process list. */
async function writeStepFiles(
  request: PlaybookRequest,
  { directory, manifest }: Workspace,
): Promise<readonly string[]> {
  const { peers, extraVars, stepArguments = [], addedArguments = [] } = request;
  const [variables, facts] = [join(directory, 'extra-vars.yml'), join(directory, 'facts.yml')];
  if (extraVars !== undefined) await writeFile(variables, extraVars, { mode: 0o600 });
  if (peers.length > 0) await writeFile(facts, renderFactsPlaybook(peers));
  return [
    ...['-i', manifest],
    ...(extraVars === undefined ? [] : [`--extra-vars=@${variables}`]),
    ...stepArguments,
    ...(peers.length > 0 ? request.arguments.toSpliced(-1, 0, facts) : request.arguments),
    ...addedArguments,
  ];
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
