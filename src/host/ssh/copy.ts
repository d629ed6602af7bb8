// Copies files between the host and a guest for `paddock cp`.
import { randomUUID } from 'node:crypto';
import { statSync } from 'node:fs';
import { basename, join, normalize } from 'node:path';
import { isAtOrBelow } from '../../core/base/paths.ts';
import { createDeferred } from '../../core/base/primitives.ts';
import { all, fail, type Failed, failure, ok, type Result } from '../../core/errors/result.ts';
import {
  bsdtarSendArgv,
  summarizeCopyError,
  type DirectoryCopy,
  findFullMountPoint,
  freeSpaceCommand,
  tarSendArgv,
  isFileChangedWarning,
  fileSizesCommand,
  receiveCommand,
  unpackCommand,
} from '../../core/guest/copy.ts';
import { absoluteGuestPath, classifySshFailure, scpArgv, type ScpCopy, sshArgv } from '../../core/guest/ssh.ts';
import { stageName } from '../../core/guest/staged-archive.ts';
import type { CopyOptions, GuestTarget } from '../../ports/guest.ts';
import type { ProgramOutput, ProgramRequest } from '../../ports/host.ts';
import { anyExitStatus } from '../system/exec.ts';
import { type ConnectionDependencies, queryPooled, runPooled } from './connections.ts';
import { checkCopyPaths } from './copy-paths.ts';
import {
  checkTimeoutMs,
  toLoginFailure,
  assembleScript,
  relaySsh,
  runSsh,
  sessionTimeoutMs,
  sshFiles,
  sshRequest,
} from './exec.ts';
import { type IsComplete, stageDownload } from './staged-download.ts';
import { listUpload } from './upload-list.ts';

const listTimeoutMs = 300_000;
const maxOutputLength = 4096;
const interrupted = fail(failure('interrupted', { command: 'cp', leaves: 'copied' }));

/**
 * Uploads directories with tar, which preserves symlinks and special files. Everything else uses scp, so a download
 * never creates links on the host. Each file is written under a temporary path, and renamed once it is complete.
 */
export async function copyFiles(
  deps: ConnectionDependencies,
  target: GuestTarget,
  options: CopyOptions,
): Promise<Result<void>> {
  const usable = await checkCopyPaths(options);
  if (!usable.ok) return usable;
  const { direction, recursive, sources } = options;
  const directories = recursive && direction === 'to_node' ? sources.flatMap(selectDirectory) : [];
  // Several sources need an existing directory as the destination. An empty path means the login user's home.
  const needsDirectory = sources.length > 1 && options.destination !== '';
  const destination = needsDirectory ? `${options.destination}/` : options.destination;
  const results: Result<void>[] = [];
  for (const directory of directories) {
    results.push(await uploadDirectory(deps, target, { ...options, ...directory, destination }));
    if (options.signal.aborted) return interrupted;
  }
  const others = sources.filter((path) => directories.every(({ source }) => source !== path));
  if (others.length > 0) {
    const copy = direction === 'to_node' ? uploadFiles : download;
    results.push(await copy(deps, target, { ...options, sources: others }));
  }
  const combined = all(results);
  return combined.ok ? ok(undefined) : combined;
}

function selectDirectory(source: string): readonly Pick<DirectoryCopy, 'source' | 'mode' | 'modifiedMs'>[] {
  const stats = statSync(source, { throwIfNoEntry: false });
  return stats?.isDirectory() === true ? [{ source, mode: stats.mode, modifiedMs: stats.mtimeMs }] : [];
}

async function uploadDirectory(
  deps: ConnectionDependencies,
  target: GuestTarget,
  copy: DirectoryCopy & { readonly signal: AbortSignal },
): Promise<Result<void>> {
  const unpacker = await assembleScript(deps, 'copy-upload-directory');
  const stage = stageName(randomUUID());
  const { stdin, headerBytes, problems } = listUpload(copy, stage);
  const upload = { ...copy, stage, headerBytes };
  const session = {
    command: unpackCommand(unpacker, copy),
    isInternal: true,
    terminal: false,
    connectTimeoutSeconds: 15,
  };
  const reader = { argv: ['ssh', ...sshArgv(target, sshFiles, session)], cwd: deps.keysDirectory };
  const tar = { executable: 'tar', packages: 'tar', arguments: ['--version'], timeoutMs: checkTimeoutMs };
  const version = await deps.programs.run(tar);
  if (!version.ok) return version;
  const isBsd = version.value.stdout.startsWith('bsdtar');
  let onlyChangeWarnings = true;
  // tar exits with 1 if a file changed while it was read.
  // That warning alone is accepted. There may be one per file, so lines are checked without being stored.
  const onLine = (line: string) => {
    // Other lines come from the guest's start-up files.
    if (line.includes('tar: ')) onlyChangeWarnings &&= isFileChangedWarning(line);
  };
  const sent = await runCopyProgram(deps, target, {
    executable: 'sh',
    arguments: isBsd ? bsdtarSendArgv(upload, reader.argv) : tarSendArgv(upload, reader),
    cwd: reader.cwd,
    stdin,
    signal: copy.signal,
    onLine,
    isSuccess: (status) => status === 0 || (status === 1 && onlyChangeWarnings),
  });
  return sent.ok && problems.length > 0 ? copyFailure(target, 2, summarizeCopyError(problems.join('\n'))) : sent;
}

/** A session in the guest holds the stage while scp fills it, and deletes the stage if this process dies. */
async function uploadFiles(
  deps: ConnectionDependencies,
  target: GuestTarget,
  options: CopyOptions,
): Promise<Result<void>> {
  const { sources, signal } = options;
  const mode = statSync(sources[0] ?? '', { throwIfNoEntry: false })?.mode ?? 0;
  const command = receiveCommand(await assembleScript(deps, 'copy-upload-files'), { ...options, mode });
  const output = { stdout: '', stderr: '' };
  let upload: Promise<Result<void>> | undefined;
  const { promise: finalInput, resolve: answer } = createDeferred<string>();
  const send = async (destination: string): Promise<Result<void>> => {
    const sent = await copyByScp(deps, target, { ...options, destination });
    // Deleting the stage frees the disk again.
    const result = !sent.ok && isCopyFailure(sent) ? await explainFullDisk(deps, target, options, sent) : sent;
    answer(sent.ok ? 'commit\n' : '');
    return result;
  };
  const addError = (text: string): void => {
    output.stderr = (output.stderr + text).slice(-maxOutputLength);
  };
  const exit = await runPooled(deps, target, {
    signal,
    streams: 'piped',
    onError: addError,
    run: (connected) =>
      relaySsh(deps, {
        ...sshRequest(deps, connected, command),
        keepsStdinOpen: true,
        stdin: '',
        finalInput,
        timeoutMs: sessionTimeoutMs,
        signal,
        onOutput({ from, text }) {
          if (from === 'stderr') addError(text);
          else if (output.stdout.length < maxOutputLength) output.stdout += text;
          const end = output.stdout.indexOf('\0');
          if (end !== -1) upload ??= send(output.stdout.slice(0, end));
          return Promise.resolve();
        },
      }),
  });
  const sent = await upload;
  if (signal.aborted) return interrupted;
  if (sent?.ok === false) return sent;
  if (!exit.ok) return exit;
  if (exit.value === 0 && sent !== undefined) return sent;
  return toCopyFailure(target, { ...output, exitStatus: exit.value });
}

function isCopyFailure({ failures }: Failed): boolean {
  return failures.some(({ reason }) => reason === 'copy_failed');
}

async function download(
  deps: ConnectionDependencies,
  target: GuestTarget,
  request: CopyOptions,
): Promise<Result<void>> {
  const resolved = await resolveSources(deps, target, request);
  if (!resolved.ok) return resolved;
  // scp would take a final `..` for the name of the copy, and so leave the stage.
  const options = { ...request, sources: resolved.value.map((path) => path.replace(/\/\.\.\/*$/u, '/../.')) };
  const isIntoDirectory = selectDirectory(options.destination).length > 0;
  const results: Result<void>[] = [];
  const problems = await stageDownload(options.destination, {
    programs: deps.programs,
    processes: deps.processes,
    preserve: options.preserve,
    async receive(destination) {
      const copied = await copyByScp(deps, target, { ...options, destination });
      results.push(copied);
      if (copied.ok) return () => true;
      return isCopyFailure(copied) ? compareSizes(deps, target, { ...options, destination }, isIntoDirectory) : null;
    },
  });
  if (problems.length > 0) results.push(copyFailure(target, 1, summarizeCopyError(problems.join('\n'))));
  return results.find((result) => !result.ok) ?? ok(undefined);
}

/** scp continues after an unreadable file, and does not say which files are complete. Their sizes in the guest do. */
async function compareSizes(
  deps: ConnectionDependencies,
  target: GuestTarget,
  { sources, destination, recursive, signal }: CopyOptions,
  isIntoDirectory: boolean,
): Promise<IsComplete | null> {
  if (sources.length === 1 && !recursive) return null;
  const request = sshRequest(deps, target, fileSizesCommand(sources, recursive));
  const listed = await runSsh(deps, { ...request, signal, timeoutMs: listTimeoutMs });
  if (!listed.ok) return null;
  const sizes = new Map<string, number>();
  for (const [, size, path = ''] of listed.value.stdout.matchAll(/^(\d+) (.*)$/gmu)) {
    for (const source of sources.filter((each) => isAtOrBelow(`${path}/`, each)))
      sizes.set(join(destination, isIntoDirectory ? basename(source) : '', path.slice(source.length)), Number(size));
  }
  return (path, sizeBytes) => sizes.get(normalize(path)) === sizeBytes;
}

/** On a terminal, scp prints its own progress and errors. Otherwise its output appears only in a failure. */
async function copyByScp(
  deps: ConnectionDependencies,
  target: GuestTarget,
  options: CopyOptions,
): Promise<Result<void>> {
  const showProgress = options.progress === 'auto' && deps.terminal.stdout;
  const copy: ScpCopy = { ...options, progress: showProgress };
  const scp = { executable: 'scp', packages: 'openssh-client', cwd: deps.keysDirectory, signal: options.signal };
  const argv = scpArgv(target, sshFiles, copy);
  if (!showProgress)
    return runCopyProgram(deps, target, { ...scp, arguments: argv, isSuccess: (status) => status === 0 });
  const exit = await deps.programs.attach({ ...scp, arguments: argv, killOnParentExit: true, statusAfterSignal: 1 });
  if (!exit.ok) return exit;
  if (options.signal.aborted) return interrupted;
  return exit.value === 0 ? ok(undefined) : copyFailure(target, exit.value, 'see the scp output above');
}

/** The SFTP server resolves even `~/` against its working directory, which a start-up file may have changed. */
async function resolveSources(
  deps: ConnectionDependencies,
  target: GuestTarget,
  { sources, signal }: CopyOptions,
): Promise<Result<readonly string[]>> {
  if (sources.every((path) => path.startsWith('/'))) return ok(sources);
  const result = await queryPooled(deps, target, { script: 'pwd', signal });
  if (!result.ok) return signal.aborted ? interrupted : result;
  const home = result.value.stdout.replace(/\n$/u, '');
  if (result.value.exitStatus !== 0 || !home.startsWith('/')) return toCopyFailure(target, result.value);
  return ok(sources.map((path) => absoluteGuestPath(path, home)));
}

interface CopyProgram
  extends Pick<ProgramRequest, 'executable' | 'arguments' | 'packages' | 'cwd' | 'onLine' | 'stdin'> {
  readonly signal: AbortSignal;
  readonly isSuccess: (exitStatus: number) => boolean;
}

async function runCopyProgram(
  deps: ConnectionDependencies,
  target: GuestTarget,
  { isSuccess, ...program }: CopyProgram,
): Promise<Result<void>> {
  const result = await deps.programs.run({
    ...program,
    killOnParentExit: true,
    timeoutMs: sessionTimeoutMs,
    accept: anyExitStatus,
  });
  if (!result.ok) return program.signal.aborted ? interrupted : result;
  return isSuccess(result.value.exitStatus) ? ok(undefined) : toCopyFailure(target, result.value);
}

function toCopyFailure(target: GuestTarget, { exitStatus, stderr }: ProgramOutput): Result<never> {
  const hasWrongHostKey = classifySshFailure(stderr).kind === 'identity';
  return hasWrongHostKey
    ? fail(toLoginFailure(target, { stderr }))
    : copyFailure(target, exitStatus, summarizeCopyError(stderr));
}

function copyFailure({ name: node }: GuestTarget, exitStatus: number, message: string): Result<never> {
  return fail(failure('copy_failed', { node, exitStatus, output: message }));
}

/** SFTP reports a full disk only as `Failure`, so ask the guest and add the cause to the message if a disk is full. */
async function explainFullDisk(
  deps: ConnectionDependencies,
  target: GuestTarget,
  options: CopyOptions,
  failed: Failed,
): Promise<Failed> {
  const result = await runSsh(deps, {
    ...sshRequest(deps, target, freeSpaceCommand(options.destination), {
      connectTimeoutSeconds: checkTimeoutMs / 1000,
    }),
    signal: options.signal,
    timeoutMs: checkTimeoutMs,
  });
  const mountPoint = result.ok ? findFullMountPoint(result.value.stdout) : null;
  if (mountPoint === null) return failed;
  const failures = failed.failures.map((each) =>
    each.reason === 'copy_failed'
      ? { ...each, output: `${each.output}; no space is left on ${mountPoint} in the guest` }
      : each,
  );
  return { ...failed, failures };
}
