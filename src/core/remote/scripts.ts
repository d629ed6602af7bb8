// The shell scripts that install and start Paddock on a server. Each follows the rules of `serverSessionArgv`.
import { isSupportedNode } from '../spec/node-version.ts';

/** The worker prints this line before its first message. Anything earlier comes from the login shell. */
export const readyLine = '\npaddock worker ready\n';

/** The exit status of a script if the server lacks the build or the runtime. */
export const absentStatus = 90;

/** SSH commands get a short PATH, without the directories of a version manager or Homebrew. */
const findNode = 'PATH="$HOME/.local/bin:$PATH:/usr/local/bin:/opt/homebrew/bin"';

const locateBuilds = `${findNode}; builds="\${XDG_CACHE_HOME:-$HOME/.cache}/paddock-builds"`;

const makeStagingDirectory = 'umask 077; mkdir -p "$builds" && new=$(mktemp -d "$builds/new.XXXXXX") || exit 1';

/** A build or runtime that has not been used for this long is deleted when a build is installed. */
const buildLifetimeDays = 30;

function locateBuild(digest: string): string {
  return `${locateBuilds}; build="$builds/${digest}"`;
}

function runtimeDirectory(sha256: string): string {
  return `$builds/node-${sha256.slice(0, 32)}`;
}

/**
 * A build that contains a runtime uses it, and any other uses the server's Node.js. The runtime is tried first, because
 * ssh would report its crash as a failed connection.
 */
export function startScript(digest: string): string {
  return [
    locateBuild(digest),
    `test -d "$build" || exit ${absentStatus}`,
    'node=node; if test -f "$build/node"; then node="$build/node"; "$node" --version >/dev/null || exit 1; fi',
    'exec "$node" "$build/dist/remote-worker.cjs"',
  ].join('; ');
}

/**
 * Reads a gzipped tar archive. A build gets its name only when it is complete, and the first of two installations wins.
 * `runtime` is the SHA-256 of an installed runtime. The build gets a hard link to it, which outlasts its expiry.
 */
export function installScript(digest: string, existing: 'keep' | 'replace', runtime: string | null): string {
  const source = runtime === null ? null : `"${runtimeDirectory(runtime)}/node"`;
  const steps = [
    'tar -xzf - -C "$new"',
    ...(source === null ? [] : [`{ ln ${source} "$new" || cp ${source} "$new"; }`]),
    ...(existing === 'replace' ? ['rm -rf "$build"'] : []),
    // Unlike mv, rename fails if the build exists.
    `${source ?? 'node'} -e "try { fs.renameSync(process.argv[1], process.argv[2]) } catch {}" "$new" "$build"`,
  ];
  return [
    locateBuild(digest),
    makeStagingDirectory,
    steps.join(' && '),
    'rm -rf "$new"',
    `find "$builds" -mindepth 1 -maxdepth 1 -mtime +${buildLifetimeDays} -exec rm -rf {} +`,
    'test -d "$build"',
  ].join('; ');
}

/** Exits with `absentStatus` unless the server has an undamaged copy, and fails if that copy cannot run there. */
export function checkRuntimeScript(sha256: string): string {
  return [
    locateBuilds,
    `runtime="${runtimeDirectory(sha256)}"`,
    `test -f "$runtime/node" && ${hasChecksum('$runtime/node', sha256)} || exit ${absentStatus}`,
    'touch "$runtime"',
    '"$runtime/node" --version || exit 1',
  ].join('; ');
}

/** Reads a gzipped tar archive of `node` and its license. The program gets its name only after it has been verified. */
export function installRuntimeScript(sha256: string): string {
  const verify = `{ ${hasChecksum('$new/node', sha256)} || { echo "its copy of Node.js could not be verified" >&2; false; }; }`;
  return [
    locateBuilds,
    `runtime="${runtimeDirectory(sha256)}"`,
    makeStagingDirectory,
    `tar -xzf - -C "$new" && ${verify} && mkdir -p "$runtime" && mv -f "$new"/* "$runtime"`,
    'status=$?',
    'rm -rf "$new"',
    'exit $status',
  ].join('; ');
}

/** macOS has only shasum. */
function hasChecksum(file: string, sha256: string): string {
  return `{ sha256sum || shasum -a 256; } <"${file}" 2>/dev/null | grep -q ^${sha256}`;
}

export const probeScript = `${findNode}; echo "paddock found node <$(node --version 2>/dev/null)> on <$(uname -sm)>"`;

export interface ServerProbe {
  /** Without the leading `v`. */
  readonly nodeVersion: string | null;
  readonly hasUsableNode: boolean;
  /** In the terms of Node.js, such as `linux-x64`. */
  readonly platform: string;
}

/** Reads the output of `probeScript`. Returns null if the script did not run. */
export function parseProbe(stdout: string): ServerProbe | null {
  const [, version, system] = /paddock found node <([^>]*)> on <([^>]*)>/u.exec(stdout) ?? [];
  if (version === undefined || system === undefined) return null;
  return {
    nodeVersion: /^v(\d+\.\d+\.\d+)/u.exec(version)?.[1] ?? null,
    hasUsableNode: isSupportedNode(version),
    platform: system.toLowerCase().replace(' ', '-').replace('x86_64', 'x64').replace('aarch64', 'arm64'),
  };
}
