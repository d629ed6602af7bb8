// The arguments of `paddock cp`, and the commands that it runs on the host and in a guest.
import { posix } from 'node:path';
import { ok, type Result, usageError } from '../errors/result.ts';
import { compactScript } from './scripts.ts';
import { fastShell } from './shell.ts';
import { guestPath, remoteCommand } from './ssh.ts';

/** A copy between the host and one node. Paths are as typed, without the `NODE:` prefix. */
export interface CopyRequest {
  readonly direction: 'to_node' | 'from_node';
  readonly node: string;
  readonly sources: readonly string[];
  readonly destination: string;
}

/** Parses `SOURCE… DESTINATION`. `NODE:PATH` is a guest path, and anything else is a host path. */
export function parseCopyRequest(args: readonly string[]): Result<CopyRequest> {
  if (args.includes('')) return usageError('a path is empty');
  const locations = args.map(parseLocation);
  const destination = locations.at(-1);
  const sources = locations.slice(0, -1);
  const [first] = sources;
  if (destination === undefined || first === undefined) return usageError('cp needs a source and a destination');
  if (sources.some((source) => source.node !== first.node)) {
    return usageError('all sources must be in one place: on this host or on one node');
  }
  if (first.node !== null && destination.node !== null) {
    return usageError('cp cannot copy between two nodes. Copy to this host first');
  }
  const node = first.node ?? destination.node;
  if (node === null)
    return usageError('neither side is on a node. Write the guest path as NODE:PATH, for example meta:/tmp');
  return ok({
    direction: first.node === null ? 'to_node' : 'from_node',
    node,
    sources: sources.map((source) => source.path),
    destination: destination.path,
  });
}

/** As in scp, a colon before the first slash ends a node name, so `./a:b` is a host path. */
function parseLocation(arg: string): { readonly node: string | null; readonly path: string } {
  const [, node, path = ''] = /^([^/:]+):([\s\S]*)$/.exec(arg) ?? [];
  return node === undefined ? { node: null, path: arg } : { node, path };
}

export interface DirectoryCopy {
  /** Absolute path of a host directory. A trailing `/.` copies only its contents, as with cp(1). */
  readonly source: string;
  /** The guest path as the user typed it. */
  readonly destination: string;
  /** Permission bits of the source. */
  readonly mode: number;
  readonly modifiedMs: number;
  /** Keeps times and modes. */
  readonly preserve: boolean;
}

/** The guest command that unpacks a directory. `unpacker` is the text of copy-upload-directory. */
export function unpackCommand(unpacker: string, copy: DirectoryCopy): readonly string[] {
  const { source, destination, preserve } = copy;
  const name = posix.basename(source) || '.';
  // The owner needs write access to fill the directory.
  const mode = (0o700 | (copy.mode & (preserve ? 0o777 : 0o755))).toString(8);
  const args = [
    guestPath(destination),
    name,
    mode,
    preserve ? 'keep' : 'new',
    String(Math.floor(copy.modifiedMs / 1000)),
  ];
  return fastShell(compactScript(unpacker), args);
}

/** The guest command that receives files. `receiver` is the text of copy-upload-files. `mode` is that of the first file. */
export function receiveCommand(
  receiver: string,
  { sources, destination, mode, preserve }: Omit<DirectoryCopy, 'source' | 'modifiedMs'> & Pick<CopyRequest, 'sources'>,
): readonly string[] {
  const name = sources.length === 1 ? (sources[0]?.split('/').at(-1) ?? '') : '';
  const args = [guestPath(destination), name, (0o700 | (mode & 0o755)).toString(8), preserve ? 'keep' : 'new'];
  return fastShell(compactScript(receiver), args);
}

interface TarUpload extends Pick<DirectoryCopy, 'source' | 'preserve'> {
  readonly stage: string;
  readonly headerBytes: number;
}

const listedNames = ['--no-recursion', '--null', '-T', '-'];

/**
 * Arguments for sh to stream a directory through GNU tar to the `reader` command, and to fail if the reader fails. Unlike
 * scp, tar preserves symbolic links and can copy a link to a directory. tar replaces the shell, so it dies with Paddock.
 * Stdin is the `stagedHeader`, and then the names of the entries, each followed by NUL. After the start of a name, the
 * component `.` stands for the stage.
 */
export function tarSendArgv(
  { source, preserve, stage, headerBytes }: TarUpload,
  reader: { readonly argv: readonly string[]; readonly cwd: string },
): readonly string[] {
  const filter = `cd ${remoteCommand([reader.cwd])} && { cat <&3; cat; } | ${remoteCommand(reader.argv)} >/dev/null`;
  // BusyBox applies a directory's read-only mode before it extracts the contents.
  const modes = preserve ? [] : ['--mode=u+w'];
  const rename = String.raw`--transform=s,/\.(/|$),/${stage}\1,xS`;
  const script = `header=$(${readBytes(headerBytes)}); exec tar "$@" 3<<END\n$header\nEND`;
  return ['-c', script, 'paddock', '-C', source, ...modes, rename, '-I', filter, '-c', '-f', '-', ...listedNames];
}

/**
 * Arguments for sh to do the same with bsdtar, the tar of macOS. Exits with 2 if either side of the pipe fails. The GNU
 * format leaves out extended attributes and sparse file maps, which BusyBox cannot read.
 */
export function bsdtarSendArgv(
  { source, stage, headerBytes }: TarUpload,
  reader: readonly string[],
): readonly string[] {
  const options = remoteCommand(['-s', `,/[.]/,/${stage}/,S`, '-s', `,/[.]$,/${stage},S`, ...listedNames]);
  // COPYFILE_DISABLE omits the `._` files that hold macOS metadata.
  const tar = `COPYFILE_DISABLE=1 tar -c -f - --format gnutar -C "$source" ${options}`;
  const pack = `${readBytes(headerBytes)}; ${tar} 3>&- || echo failed >&3`;
  const script = `source=$1; shift; result=$({ { ${pack}; } | "$@" >/dev/null 3>&-; } 3>&1) && [ -z "$result" ] || exit 2`;
  return ['-c', script, 'paddock', source, ...reader];
}

/** Leaves the rest of a pipe unread. */
function readBytes(count: number): string {
  return `dd bs=1 count=${count} 2>/dev/null`;
}

/** Prints `SIZE PATH` for each file that a download of these absolute paths reads. */
export function fileSizesCommand(sources: readonly string[], recursive: boolean): readonly string[] {
  const depth = recursive ? [] : ['-maxdepth', '0'];
  return ['find', '-L', ...sources, ...depth, '-type', 'f', '-exec', 'stat', '-Lc', '%s %n', '{}', '+'];
}

/**
 * True for the only harmless cause of GNU tar's exit status 1: a file grew, and was copied as far as it was read. A
 * file that shrank or vanished produces a different message and an incorrect copy.
 */
export function isFileChangedWarning(line: string): boolean {
  return line.endsWith(': file changed as we read it');
}

const genericTarErrors =
  /^tar: (?:Child returned status|Error is not recoverable|Exiting with failure status|-: (?:Wrote only|Cannot write))/u;

const stageInPath = /\/\.paddock-(?:[\da-f]{12}|copy-[\w-]+(?:\/files(?=\/))?)(?=\/)/gu;

/** The last lines of stderr, without the generic lines that tar prints after every failure. */
export function summarizeCopyError(stderr: string): string {
  // scp has read text as the length of an SFTP packet.
  if (stderr.includes('Received message too long'))
    return 'a start-up file of the login shell, such as ~/.bashrc, prints text, which breaks SFTP. Make it print only in interactive shells';
  const lines = stderr.replaceAll(stageInPath, '').trim().split(/\r?\n/u);
  return lines
    .filter((line) => !genericTarErrors.test(line))
    .slice(-3)
    .join('; ');
}

/** Prints the free KiB and then the free inodes at a copy's destination, as two `df -P` tables. */
export function freeSpaceCommand(destination: string): readonly string[] {
  const script = 'place=$1; [ -d "$place" ] || place=$(dirname -- "$place"); df -Pk -- "$place"; df -Pi -- "$place"';
  return ['sh', '-c', script, 'paddock', guestPath(destination)];
}

/** The free KiB and inodes below which a file system counts as full. A failed copy can leave a little space. */
const minFree = [256, 1] as const;

/** Parses the output of `freeSpaceCommand`. Returns null if there is space or the output is unusable. */
export function findFullMountPoint(stdout: string): string | null {
  const rows = [...stdout.matchAll(/\s(\d+)\s+\d+%\s+(\/.*)$/gmu)];
  const full = rows.find(([, available], index) => Number(available) < (minFree[index] ?? 0));
  return full?.[2] ?? null;
}
