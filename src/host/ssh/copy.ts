// Copies files between the host and a guest for `paddock cp`.
import { randomUUID } from 'node:crypto';
import { constants, type Stats, statSync } from 'node:fs';
import { access, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { all, fail, type Failed, failure, ok, type Result } from '../../core/errors/result.ts';
import {
  bsdtarSendArgv,
  summarizeCopyError,
  type CopyRequest,
  type DirectoryCopy,
  findFullMountPoint,
  freeSpaceCommand,
  tarSendArgv,
  isFileChangedWarning,
  parseStagedUpload,
  replaceCommand,
  unpackCommand,
} from '../../core/guest/copy.ts';
import { absoluteGuestPath, classifySshFailure, scpArgv, type ScpCopy, sshArgv } from '../../core/guest/ssh.ts';
import { describePathError } from '../../core/spec/host-tools.ts';
import type { CopyOptions, GuestTarget } from '../../ports/guest.ts';
import type { ProgramOutput, ProgramRequest } from '../../ports/host.ts';
import { errorCode } from '../files/fs.ts';
import { anyExitStatus } from '../system/exec.ts';
import { type ConnectionDependencies, queryPooled } from './connections.ts';
import {
  checkTimeoutMs,
  toLoginFailure,
  readGuestScript,
  runSsh,
  sessionTimeoutMs,
  sshFiles,
  sshRequest,
} from './exec.ts';

const interrupted = fail(failure('interrupted', { command: 'cp', leaves: 'copied' }));

/**
 * Uploads directories with tar, which preserves symlinks and special files. Everything else uses scp, so a download
 * never creates links on the host.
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
    const copy = direction === 'to_node' ? uploadFiles : copyByScp;
    results.push(await copy(deps, target, { ...options, sources: others }));
  }
  const combined = all(results);
  return combined.ok ? ok(undefined) : combined;
}

function selectDirectory(source: string): readonly Pick<DirectoryCopy, 'source' | 'mode'>[] {
  const stats = statSync(source, { throwIfNoEntry: false });
  return stats?.isDirectory() === true ? [{ source, mode: stats.mode }] : [];
}

async function uploadDirectory(
  deps: ConnectionDependencies,
  target: GuestTarget,
  copy: DirectoryCopy & { readonly signal: AbortSignal },
): Promise<Result<void>> {
  const unpacker = await readGuestScript(deps, 'unpack-folder');
  const session = {
    command: unpackCommand(unpacker, copy),
    isInternal: true,
    terminal: false,
    connectTimeoutSeconds: 15,
  };
  const reader = { argv: ['ssh', ...sshArgv(target, sshFiles, session)], cwd: deps.keysDirectory };
  const version = await deps.programs.run({ executable: 'tar', arguments: ['--version'], timeoutMs: checkTimeoutMs });
  if (version.ok && version.value.stdout.startsWith('bsdtar')) {
    const pipeline = { executable: 'sh', arguments: bsdtarSendArgv(copy.source, reader.argv), cwd: reader.cwd };
    return runCopyProgram(deps, target, { ...pipeline, signal: copy.signal, isSuccess: (status) => status === 0 });
  }
  const tar = { executable: 'tar', packages: 'tar', arguments: tarSendArgv(copy, reader), signal: copy.signal };
  let onlyChangeWarnings = true;
  // tar exits with 1 if a file changed while it was read.
  // That warning alone is accepted. There may be one per file, so lines are checked without being stored.
  const onLine = (line: string) => {
    // Other lines come from the guest's start-up files.
    if (line.includes('tar: ')) onlyChangeWarnings &&= isFileChangedWarning(line);
  };
  return runCopyProgram(deps, target, {
    ...tar,
    onLine,
    isSuccess: (status) => status === 0 || (status === 1 && onlyChangeWarnings),
  });
}

/** Looking for blocked targets costs a login. It precedes scp only for a read-only source, where they are likely. */
async function uploadFiles(
  deps: ConnectionDependencies,
  target: GuestTarget,
  options: CopyOptions,
): Promise<Result<void>> {
  const looksFirst = options.sources.some(
    (path) => ((statSync(path, { throwIfNoEntry: false })?.mode ?? 0) & 0o200) === 0,
  );
  let copied = looksFirst ? await uploadOverBlocked(deps, target, options) : null;
  copied ??= await copyByScp(deps, target, options);
  if (!looksFirst && !copied.ok && isCopyFailure(copied))
    copied = (await uploadOverBlocked(deps, target, options)) ?? copied;
  return !copied.ok && isCopyFailure(copied) ? explainFullDisk(deps, target, options, copied) : copied;
}

function isCopyFailure({ failures }: Failed): boolean {
  return failures.some(({ reason }) => reason === 'copy_failed');
}

/**
 * scp cannot open a read-only file or a running program, so such a target is replaced by a rename. Returns null,
 * having copied nothing, if there is no such target.
 */
async function uploadOverBlocked(
  deps: ConnectionDependencies,
  target: GuestTarget,
  options: CopyOptions,
): Promise<Result<void> | null> {
  const replacer = await readGuestScript(deps, 'replace-files');
  const files = { ...options, stage: `.paddock-${randomUUID()}` };
  const prepared = await runSsh(deps, {
    ...sshRequest(deps, target, replaceCommand(replacer, 'prepare', files)),
    signal: options.signal,
    timeoutMs: sessionTimeoutMs,
  });
  const staged = prepared.ok ? parseStagedUpload(prepared.value.stdout, files) : null;
  if (staged === null) return null;
  const uploaded = await copyByScp(deps, target, { ...options, ...staged });
  const move = options.preserve ? 'keep' : 'new';
  const command = replaceCommand(replacer, uploaded.ok ? move : 'discard', { ...files, sources: staged.sources });
  const moved = await runCopyProgram(deps, target, {
    ...sshRequest(deps, target, command),
    // The temporary directory is also deleted after Ctrl-C.
    signal: uploaded.ok ? options.signal : AbortSignal.timeout(checkTimeoutMs),
    isSuccess: (status) => status === 0,
  });
  if (!uploaded.ok) return uploaded;
  const sources = options.sources.filter((path) => !staged.sources.includes(path));
  return moved.ok && sources.length > 0 ? copyByScp(deps, target, { ...options, sources }) : moved;
}

/** On a terminal, scp prints its own progress and errors. Otherwise its output appears only in a failure. */
async function copyByScp(
  deps: ConnectionDependencies,
  target: GuestTarget,
  options: CopyOptions,
): Promise<Result<void>> {
  const resolved = await resolveGuestPaths(deps, target, options);
  if (!resolved.ok) return resolved;
  const showProgress = options.progress === 'auto' && deps.terminal.stdout;
  const copy: ScpCopy = { ...resolved.value, progress: showProgress };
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
async function resolveGuestPaths(
  deps: ConnectionDependencies,
  target: GuestTarget,
  options: CopyOptions,
): Promise<Result<CopyOptions>> {
  const { sources, destination, signal } = options;
  const isUpload = options.direction === 'to_node';
  if ((isUpload ? [destination] : sources).every((path) => path.startsWith('/'))) return ok(options);
  const result = await queryPooled(deps, target, { script: 'pwd', signal });
  if (!result.ok) return signal.aborted ? interrupted : result;
  const home = result.value.stdout.replace(/\n$/u, '');
  if (result.value.exitStatus !== 0 || !home.startsWith('/')) return toCopyFailure(target, result.value);
  const resolve = (path: string): string => absoluteGuestPath(path, home);
  return ok(
    isUpload ? { ...options, destination: resolve(destination) } : { ...options, sources: sources.map(resolve) },
  );
}

interface CopyProgram extends Pick<ProgramRequest, 'executable' | 'arguments' | 'packages' | 'cwd' | 'onLine'> {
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

interface PathProblem {
  readonly path: string;
  readonly problem: string;
}

/** Checks the host paths of a copy before connecting, and reports all problems at once. */
export async function checkCopyPaths(
  copy: Pick<CopyRequest, 'direction' | 'sources' | 'destination'> & { readonly recursive: boolean },
): Promise<Result<void>> {
  const problems =
    copy.direction === 'to_node'
      ? await Promise.all(copy.sources.map((path) => checkSource(path, copy)))
      : [await checkDestination(copy)];
  const failures = problems.flatMap((each) => (each === null ? [] : [failure('path_unusable', each)]));
  return failures.length > 0 ? fail(...failures) : ok(undefined);
}

async function checkSource(path: string, { recursive }: { readonly recursive: boolean }): Promise<PathProblem | null> {
  const stats = await statWithAccess(path, constants.R_OK);
  if ('problem' in stats) return stats;
  if (stats.isDirectory())
    return recursive ? null : { path, problem: 'is a directory. Use the recursive option (-r) to copy directories' };
  // Reading a pipe could block forever.
  return stats.isFile() ? null : { path, problem: 'is not a regular file or a directory' };
}

/** An existing destination must be writable. A new one needs a writable parent directory. */
async function checkDestination({
  sources,
  destination: path,
}: Pick<CopyRequest, 'sources' | 'destination'>): Promise<PathProblem | null> {
  const needsDirectory = sources.length > 1 || path.endsWith('/');
  const existing = await statWithAccess(path, constants.W_OK);
  if (!('problem' in existing)) {
    return needsDirectory && !existing.isDirectory() ? { path, problem: 'is not a directory' } : null;
  }
  if (needsDirectory || existing.code !== 'ENOENT') return existing;
  const directory = dirname(path);
  const parent = await statWithAccess(directory, constants.W_OK | constants.X_OK);
  if ('problem' in parent) return parent;
  return parent.isDirectory() ? null : { path: directory, problem: 'is not a directory' };
}

async function statWithAccess(path: string, mode: number): Promise<Stats | (PathProblem & { readonly code: string })> {
  try {
    const stats = await stat(path);
    await access(path, mode);
    return stats;
  } catch (error) {
    const code = errorCode(error);
    return { path, problem: describePathError(code), code };
  }
}
