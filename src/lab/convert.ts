// Evaluates a Vagrantfile and translates it. Nothing is written.
import { basename, dirname, join } from 'node:path';
import type { Overrides } from '../convert/vagrant/project.ts';
import { answerSchema, type Provider, type RecorderRequest, type Recording } from '../convert/vagrant/recording.ts';
import { withoutPrivateKeys } from '../convert/vagrant/secrets.ts';
import { translate, type Translation } from '../convert/vagrant/translate.ts';
import { parseJson } from '../core/base/schema.ts';
import { lastLine } from '../core/base/text.ts';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import { maxManagedHosts } from '../core/manifest/validate.ts';
import { needsHostIds } from '../core/shares/access.ts';
import { inspectPath, isTrackedByGit, listLinks, listNames, runRuby, withEmptyDirectory } from './adapters.ts';
import { probeShareServer, userHome } from './compose.ts';
import { type Environment, packageRoot } from './environment.ts';
import { findCheckout } from './selection/selection.ts';

const defaultTimeoutSeconds = 10;
/** The recorder ends itself and names the line. The kill is for a file that blocks it. */
const killDelaySeconds = 10;

export interface ConversionRequest {
  /** These paths are absolute. */
  readonly vagrantfile: string;
  readonly manifest: string;
  readonly provider: Provider | null;
  /** The variables that the file receives. */
  readonly env: Readonly<Record<string, string>>;
  readonly overrides: Overrides;
  readonly timeoutSeconds?: number;
}

export interface Conversion extends Translation {
  readonly provider: Provider;
  /** The environment variables that the file read. */
  readonly variables: readonly { readonly name: string; readonly line: number; readonly passed: boolean }[];
}

type Caller = Pick<Environment, 'env' | 'signal'>;

/** As in Vagrant, a directory stands for the file in it. Null if there is no readable file, or it is an inventory. */
export function findVagrantfile(path: string): string | null {
  return (
    [path, join(path, 'Vagrantfile'), join(path, 'vagrantfile')].find((candidate) => {
      const file = inspectPath(candidate);
      return file?.kind === 'file' && !isInventory(basename(candidate), file.text);
    }) ?? null
  );
}

/** A file runs as Ruby only if its name or its text says so. An inventory script can be written in Ruby too. */
function isInventory(name: string, text: string): boolean {
  if (/\.(?:ini|ya?ml|json|cfg)$/u.test(name)) return true;
  if (/vagrantfile/iu.test(name) || /^[^#;\n]*\bVagrant(?:\.configure|::Config\.run)\b/mu.test(text)) return false;
  return text.startsWith('#!') || !/^\s*(?:load|eval|require_relative)[ (]+(?:['"]|File\b)/mu.test(text);
}

export function hasText(path: string, text: string): boolean {
  const found = inspectPath(path);
  return found?.kind === 'file' && found.text === text;
}

export function pathExists(path: string): boolean {
  return inspectPath(path) !== null;
}

export function convertVagrantfile(caller: Caller, request: ConversionRequest): Promise<Result<Conversion>> {
  const { vagrantfile, manifest, provider, env, timeoutSeconds = defaultTimeoutSeconds } = request;
  return withEmptyDirectory(async (home) => {
    const recording = await withEmptyDirectory((scratchDirectory) =>
      record(caller, {
        file: vagrantfile,
        provider,
        env: { ...env, HOME: home },
        userHome: userHome(caller.env),
        timeoutSeconds,
        maxMachines: maxManagedHosts,
        scratchDirectory,
      }),
    );
    if (!recording.ok) return recording;
    const server = await probeShareServer(caller);
    const hasRepository = findCheckout({ env: caller.env, cwd: dirname(vagrantfile) }) !== null;
    const files = recording.value.files.filter((file) => (hasRepository || file !== vagrantfile) && pathExists(file));
    const project = {
      root: dirname(vagrantfile),
      vagrantfile,
      manifest,
      recordedHome: home,
      userHome: userHome(caller.env),
      mapsShareOwners: server.ok && !needsHostIds(server.value),
      hasOnly9p: !server.ok && process.platform === 'darwin',
      env,
      privateFiles: files.filter((file) => !isTrackedByGit(file, caller.env)),
      hasUnsetVariables: recording.value.variables.some(({ name }) => !Object.hasOwn(env, name)),
      inspect: inspectPath,
      list: listNames,
      listLinks,
    };
    const translation = translate(recording.value, project, request.overrides);
    if (!translation.ok) return translation;
    const variables = recording.value.variables.map(({ name, at }) => ({
      name,
      line: at.line,
      passed: Object.hasOwn(env, name),
    }));
    return ok({ ...translation.value, provider: recording.value.provider, variables });
  });
}

async function record({ env, signal }: Caller, request: RecorderRequest): Promise<Result<Recording>> {
  const script = join(packageRoot(), 'vagrant', 'record.rb');
  const run = await runRuby(env, {
    script,
    stdin: JSON.stringify(request),
    timeoutMs: (request.timeoutSeconds + killDelaySeconds) * 1000,
    signal,
  });
  const failed = (problem: string): Result<never> =>
    fail(failure('vagrantfile_failed', { file: request.file, line: 0, problem, variables: [], skipped: [] }));
  if (!run.ok) {
    const [first] = run.failures;
    if (first?.reason !== 'command_failed') return run;
    return failed(
      first.command.timedOut ? 'the file did not finish in time' : `Ruby failed: ${lastLine(first.command.stderr)}`,
    );
  }
  const answer = answerSchema.safeParse(parseJson(run.value.stdout));
  if (!answer.success)
    return failed(`Ruby ended without a result: ${lastLine(run.value.stderr) || `status ${run.value.exitStatus}`}`);
  if (!('error' in answer.data)) return ok(answer.data);
  const { error, variables, effects } = withoutPrivateKeys(answer.data);
  const home = request.env['HOME'] ?? '';
  return fail(
    failure('vagrantfile_failed', {
      ...error.at,
      problem:
        home !== '' && error.message.includes(home)
          ? `${error.message.replaceAll(home, '~')}. The file sees an empty home directory`
          : error.message,
      variables: variables.map(({ name }) => name).filter((name) => !Object.hasOwn(request.env, name)),
      skipped: effects.filter(({ kind }) => /^(?:command|query|write)$/u.test(kind)).map(({ subject }) => subject),
    }),
  );
}
