// Builds the commands that Paddock runs in a guest over SSH, for status checks, scripts and file copies.
import { fail, failure, ok, type Result } from '../errors/result.ts';
import { betweenListings } from './login-files.ts';
import { instanceIdFile, parseInterfaces, parseVirtualInterfaces, parseMarker, type ObservedGuest } from './results.ts';
import { fastShell } from './shell.ts';
import { guestPath, remoteCommand } from './ssh.ts';

/** The marker file, in which the guest records its completed setup stages. */
const markerFile = '/var/lib/paddock/ready';

const mountHelper = '/sbin/mount.paddock';
const controlFiles = '~/.ssh/paddock_control ~/.ssh/paddock_known_hosts';
/** Setup manages only its own lines in these files. */
const sharedFiles =
  '/etc/hosts /etc/fstab ~/.ssh/authorized_keys ~/.ssh/config /etc/ssh/ssh_config /etc/ssh/ssh_config.d/60-paddock.conf';
/** With or without a carriage return. */
const printManagedLines = String.raw`sed -n -e '/^# paddock[ shares]* begin.\{0,1\}$/,/^# paddock[ shares]* end.\{0,1\}$/p' -e '/ paddock-control.\{0,1\}$/p'`;
/** ssh ignores these files if others have access to them. */
const privateFiles = '~/.ssh/paddock_control ~/.ssh/config';
const rootKeysFile = '/root/.ssh/authorized_keys';
const printRootKeys = "grep ' paddock-root'";
const printAccess = "stat -Lc '%a %u'";

/**
 * Prints a checksum of everything that setup manages: Paddock's blocks in shared files, the mount helper, and the keys
 * with their permissions. Setup stores the checksum in the marker to detect later edits.
 */
export const filesChecksumCommand = [
  // The marker of a guest that Paddock 0.4 or earlier set up also covers the host name.
  '{ [ -e /var/lib/paddock/hostname-released ] || cat /proc/sys/kernel/hostname /etc/hostname',
  `[ ! -e ${mountHelper} ] || cat ${mountHelper}`,
  `${printManagedLines} ${sharedFiles}`,
  `[ ! -e /var/lib/paddock/root-login ] || sudo -n ${printRootKeys} ${rootKeysFile} </dev/null`,
  `if [ -e ~/.ssh/paddock_control ]; then cat ${controlFiles}`,
  `${printAccess} ${privateFiles}`,
  'fi',
  '} 2>/dev/null | sha256sum',
].join('; ');

/** Prints `CHECKSUM FILE` for each part of `filesChecksumCommand`. It starts many programs, so only a repair uses it. */
export const filesListCommand = (
  [
    [printManagedLines, sharedFiles],
    ['cat', `${mountHelper} ${controlFiles}`],
    [printAccess, privateFiles],
    [printRootKeys, rootKeysFile],
  ] as const
)
  .map(
    ([print, files]) => `for f in ${files}; do s=$(${print} "$f" 2>/dev/null | sha256sum); echo "\${s%% *} $f"; done`,
  )
  .join('; ');

const checksumPrefix = 'paddock-files ';

/** Data disks are identified by serial, because device names can change between boots. */
const printDiskSerials =
  'for f in /sys/block/vd*/serial; do read -r s <"$f"; echo "paddock-disk $s $f"; done 2>/dev/null';

/** ext4 keeps this count until the next fsck, so it is only a hint. */
const printExt4Errors =
  'for f in /sys/fs/ext4/*/errors_count; do read -r n <"$f" && [ "$n" != 0 ] && echo paddock-disk-errors; done 2>/dev/null';

/**
 * Resolves symbolic links in the mount points of data disks, because /proc/mounts lists only real paths. An XFS that has
 * shut down fails even the test for its mount point.
 */
const printRealMountPoints =
  '{ while read -r d p _; do case $d in /dev/disk/by-id/virtio-*) [ -e "$p" ] || echo paddock-disk-errors; cd -P "${p%/*}/" && echo "paddock-place ${PWD%/}/${p##*/} $p" ;; esac; done </etc/fstab; cd; } 2>/dev/null';

/**
 * udev keeps a directory for each link in /dev/disk, with an entry for each device that claims the link. This is only a
 * hint that needs no root and normally starts no program. The disks stage probes the devices.
 */
const printRepeatedDiskId =
  'for d in /run/udev/links/*by-*uuid* /run/udev/links/*by-*label*; do set -- "$d"/*; n=${d##*x2f}; if [ $# -gt 1 ] && grep -qsE "(LABEL=|UUID=|label/|uuid/).?${n%%[!A-Za-z0-9_.-]*}" /etc/fstab /proc/cmdline; then echo paddock-repeated-id; fi; done';

/** The CPU numbers that the kernel reserved at boot, such as `0` or `0-3`. */
const printCpuRange = '{ read -r c </sys/devices/system/cpu/possible && echo "paddock-cpus $c"; } 2>/dev/null';

/**
 * Whether a driver has accepted the virtio-mem device (ID 24). A module that is installed but not loaded yet counts,
 * because a guest can load it after SSH is up.
 */
const printMemoryDriver =
  'for d in /sys/bus/virtio/devices/*; do read -r n <"$d/device" && [ "$n" = 0x0018 ] || continue; if [ -e "$d/driver" ] || { [ ! -e /sys/module/virtio_mem ] && grep -q /virtio_mem.ko "/lib/modules/$(uname -r)/modules.dep"; }; then echo "paddock-memory yes"; else echo "paddock-memory no"; fi; done 2>/dev/null';

const printKernel = '{ read -r k </proc/sys/kernel/osrelease && echo "paddock-kernel $k"; } 2>/dev/null';

/** Reads the login user's IDs without starting a program. */
const printLoginIds =
  '{ while read -r k v _; do case $k in Uid:) u=$v ;; Gid:) echo "paddock-login $u $v"; break ;; esac; done </proc/self/status; } 2>/dev/null';

const printBootId = '{ read -r b </proc/sys/kernel/random/boot_id && echo "paddock-boot $b"; } 2>/dev/null';

/** Skips virtual interfaces, because a bridge or a VLAN has the MAC address of the device below it. */
const printInterfaces =
  'for d in /sys/class/net/*; do [ -e "$d/device" ] && read -r m <"$d/address" && echo "paddock-interface $m ${d##*/}"; done 2>/dev/null';

/** The directly connected /24 subnets, each with its interface if that is virtual. */
const printSubnets =
  '{ while read -r i d g _ _ _ _ m _; do [ "$g$m" = 0000000000FFFFFF ] || continue; [ ! -e "/sys/class/net/$i/device" ] || i=; echo "paddock-subnet $d $i"; done </proc/net/route; } 2>/dev/null';

/**
 * cloud-init creates status.json before sshd starts, and result.json after its last stage. If that stage is killed or
 * disabled, no result ever appears, but systemd finishes the boot.
 */
const printCloudInit =
  'if [ -e /run/cloud-init/status.json ] && [ ! -e /run/cloud-init/result.json ]; then case $(systemctl is-system-running 2>/dev/null) in running | degraded) ;; *) echo paddock-cloud-init ;; esac; fi';

/** Without a marker every stage runs, so there is no checksum to compare. */
const printChecksum = `if [ -e ${markerFile} ]; then printf %s '${checksumPrefix}'; ${filesChecksumCommand} || echo; fi`;

/** Starts few programs, because every `up` runs this and they are slow in an emulated guest. */
const printSetup = `${printChecksum}; ${printDiskSerials}; ${printExt4Errors}; ${printRealMountPoints}; ${printRepeatedDiskId}; ${printBootId}; ${printCloudInit}; cat /proc/mounts ${markerFile} 2>/dev/null`;

/** The facts that setup records in the state. */
const printSystem = `${printCpuRange}; ${printMemoryDriver}; ${printKernel}; ${printLoginIds}; ${printInterfaces}; ${printSubnets}`;

/** Prefers the shell's own clock, because starting `date` takes tens of milliseconds in an emulated guest. */
const printTime = 'case $EPOCHREALTIME in [1-9]*) echo "${EPOCHREALTIME%[.,]*}" ;; *) date +%s ;; esac';

/** `cloud-init clean` deletes cloud-init's record. The second line of the marker has the same ID. */
const readInstanceId = `{ read -r id <${instanceIdFile}; [ -n "$id" ] || { read -r _; read -r _ id; } <${markerFile}; } 2>/dev/null`;

/** Writes its output at once, because the SSH server encrypts and sends each write separately. */
function checkScript(print: string): string {
  return `${readInstanceId}; [ -n "$id" ] || exit 1; report() { ${print}; ${printTime}; }; text=$(report) && printf '%s\\n' "$id" "$text"`;
}

const guestCheckScript = checkScript(`${printSystem}; ${printSetup}`);

/** The check of a guest that is already set up. It leaves out the facts that setup has recorded. */
export const routineCheckScript = checkScript(printSetup);

/** Prints the instance id, file checksum, mounts, CPU limit, boot ID, interfaces, marker and time. Needs no root. */
export const guestCheckCommand: readonly string[] = ['sh', '-c', guestCheckScript];

interface GuestCheck extends Omit<ObservedGuest, 'clockAheadSeconds'> {
  readonly instanceId: string;
  /** The guest's Unix time, if it was reported. */
  readonly guestSeconds: number | null;
}

export function parseGuestCheck(stdout: string): GuestCheck {
  const [instanceId = '', ...lines] = stdout.trimEnd().split('\n');
  const time = lines.at(-1) ?? '';
  const rest = lines.slice(0, -1);
  const markerStart = rest.findIndex((line) => line.startsWith('paddock-marker '));
  const infoLines = markerStart === -1 ? rest : rest.slice(0, markerStart);
  const files = infoLines.find((line) => line.startsWith(checksumPrefix)) ?? null;
  const login = /^paddock-login (\d{1,10}) (\d{1,10})$/mu.exec(stdout);
  const kernel = /^paddock-kernel (\d{1,3}\.\d{1,3})/mu.exec(stdout)?.[1];
  const lastCpu = /^paddock-cpus (?:0-)?(\d+)$/mu.exec(stdout)?.[1];
  const memoryDriver = /^paddock-memory (yes|no)$/mu.exec(stdout)?.[1];
  const bootId = /^paddock-boot ([0-9a-f-]{36})$/mu.exec(stdout)?.[1];
  return {
    instanceId: instanceId.trim(),
    files: files?.slice(checksumPrefix.length) ?? null,
    mounts: parseMounts(infoLines.map((line) => line.split(' '))),
    marker: markerStart === -1 ? null : parseMarker(rest.slice(markerStart)),
    guestSeconds: /^\d+$/u.test(time) ? Number(time) : null,
    ...(login === null ? {} : { login: { loginUid: Number(login[1]), loginGid: Number(login[2]) } }),
    ...(kernel === undefined ? {} : { kernel }),
    ...(lastCpu === undefined ? {} : { possibleCpus: Number(lastCpu) + 1 }),
    ...(memoryDriver === undefined ? {} : { hasMemoryDriver: memoryDriver === 'yes' }),
    ...(bootId === undefined ? {} : { bootId }),
    ...(infoLines.includes('paddock-cloud-init') && { isCloudInitRunning: true }),
    ...(infoLines.includes('paddock-repeated-id') && { hasRepeatedDiskId: true }),
    ...(infoLines.includes('paddock-disk-errors') && { hasDiskErrors: true }),
    ...parseInterfaces(stdout),
    ...parseVirtualInterfaces(stdout),
  };
}

function parseMounts(lines: readonly (readonly string[])[]): GuestCheck['mounts'] {
  const linesOf = (tag: string) => lines.filter(([first]) => first === tag);
  const serialByDevice = new Map(
    linesOf('paddock-disk').map(([, serial = '', sysfsPath = '']) => [`/dev/${sysfsPath.split('/')[3] ?? ''}`, serial]),
  );
  const mounts = new Map<string, string>();
  for (const [source = '', mountPoint = ''] of lines) {
    if (!mountPoint.startsWith('/') || source.startsWith('paddock-place')) continue;
    const serial = serialByDevice.get(source) ?? '';
    // A later mount hides an earlier one at the same path.
    mounts.set(mountPoint, serial === '' ? source : `disk ${serial}`);
  }
  for (const [, realPath = '', configuredPath = ''] of linesOf('paddock-place')) {
    const source = mounts.get(realPath);
    if (source !== undefined) mounts.set(configuredPath, source);
  }
  return Object.fromEntries(mounts);
}

/** Printed after the guest check, before the guest waits for a script. The check itself never prints this line. */
export const checkEndMarker = 'paddock: seen';

/**
 * Runs the guest check and then `runner` (run-script.sh) in one SSH session. sudo starts while the host evaluates the
 * check. If the host then sends no script, nothing runs. The output ends with the listings of the login files.
 */
export function checkAndRunCommand(runner: string): readonly string[] {
  const text = betweenListings(`${guestCheckScript} && echo '${checkEndMarker}' && "$@"`);
  return fastShell(text, scriptCommand(runner, []));
}

interface SessionOutput {
  /** The output of the guest check. */
  readonly checkOutput: string;
  /** The output of the script runner. */
  readonly output: string;
}

/** Returns null if the session ended before the check finished. */
export function splitSessionOutput(stdout: string): SessionOutput | null {
  const mark = `\n${checkEndMarker}\n`;
  const index = stdout.indexOf(mark);
  return index === -1 ? null : { checkOutput: stdout.slice(0, index + 1), output: stdout.slice(index + mark.length) };
}

/** set-up-system.sh and the files of its parts. */
const systemScripts = [
  'set-up-system',
  'boot-seed',
  'system-identity',
  'boot-root-shell',
  'system-root-shell',
  'boot-route',
  'system-route',
] as const;

/**
 * The scripts that Paddock runs as root in a guest. They need a POSIX shell with `local`. Each is the concatenation of
 * these files from `qemu/guest`. All files but the last only define functions.
 */
export const guestScripts = {
  'cloud-init-errors': ['set-up-cloud-init', 'cloud-init-errors'],
  report: ['report'],
  'find-lockout': ['find-lockout'],
  'online-cpus': ['online-cpus'],
  'online-memory': ['online-memory'],
  'grow-disks': ['grow-disks'],
  'step-clock': ['clock', 'step-clock'],
  reseed: ['entropy', 'reseed'],
  'shut-down': ['shut-down'],
  'saved-shares': ['set-up-report', 'set-up-look', 'share-guards', 'saved-shares'],
  'set-up': [
    'set-up-report',
    'clock',
    'entropy',
    ...systemScripts,
    'set-up-names',
    'boot-nics',
    'set-up-nics',
    'set-up-accounts',
    'set-up-subordinate-ids',
    'set-up-control',
    'set-up-keys',
    'set-up-disown',
    'set-up-look',
    'set-up-options',
    'set-up-mount',
    'set-up-detached',
    'set-up-check',
    'set-up-disks',
    'share-guards',
    'set-up-shares',
    'set-up-cloud-init',
    'set-up-user-data',
    'set-up',
  ],
  // Only functions, for the boot hook.
  disown: ['set-up-report', 'set-up-accounts', 'set-up-control', 'set-up-disown'],
  'old-releases': ['set-up-report', 'old-releases'],
  nics: ['set-up-report', 'boot-nics', 'set-up-nics'],
  system: ['set-up-report', ...systemScripts],
  'reset-disk': ['set-up-report', 'set-up-look', 'set-up-mount', 'set-up-check', 'set-up-disks', 'reset-disk'],
} as const satisfies { readonly [script: string]: readonly string[] };

export type GuestScript = keyof typeof guestScripts;

/** Lets the guest verify that a script arrived intact before running it. */
interface ScriptHeader {
  /** The timeout for the script. Waiting for a previous script has a separate timeout of the same length. */
  readonly limitSeconds: number;
  readonly scriptBytes: number;
  /** The hash of the script and its input, in lower-case hex. */
  readonly sha256: string;
}

/** Appended to every script, so that the shell does not execute the input that follows in the same file. */
export const scriptEnd = '\nexit\n';

/** The guest command that runs a script from stdin as root. `runner` is the text of run-script.sh. */
export function scriptCommand(runner: string, args: readonly string[]): readonly string[] {
  return ['sudo', '-n', ...fastShell(withoutComments(runner), args)];
}

/** The first line of input for run-script.sh. */
export function scriptHeader({ limitSeconds, scriptBytes, sha256 }: ScriptHeader): string {
  return `${limitSeconds} ${scriptBytes} ${sha256}\n`;
}

export interface ProvisionCommand {
  readonly sudo: boolean;
  readonly timeoutSeconds: number;
}

/**
 * The guest command that runs a user's script from stdin. `runner` is the text of run-provision.sh. With `sudo`, the
 * runner itself is root, because it must be able to kill the script.
 */
export function provisionCommand(
  runner: string,
  { sudo, timeoutSeconds, scriptBytes }: ProvisionCommand & { readonly scriptBytes: number },
): readonly string[] {
  const args = ['sh', '-c', withoutComments(runner), 'paddock', String(timeoutSeconds), String(scriptBytes)];
  return sudo ? ['sudo', '-n', ...args] : args;
}

/** Keeps commands short, because small SSH servers accept only a few thousand characters. */
function withoutComments(runner: string): string {
  return runner.replaceAll(/^#.*\n/gmu, '');
}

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

function usageError(problem: string): Result<never> {
  return fail(failure('usage_error', { problem }));
}

export interface DirectoryCopy {
  /** Absolute path of a host directory. A trailing `/.` copies only its contents, as with cp(1). */
  readonly source: string;
  /** The guest path as the user typed it. */
  readonly destination: string;
  /** Permission bits of the source. */
  readonly mode: number;
  /** Keeps times and modes. */
  readonly preserve: boolean;
}

/** The guest command that unpacks a directory. `unpacker` is the text of unpack-folder.sh. */
export function unpackCommand(unpacker: string, copy: DirectoryCopy): readonly string[] {
  const { source, destination, preserve } = copy;
  const name = source.split('/').findLast((part) => part !== '') ?? '.';
  // The owner needs write access to fill the directory.
  const mode = (0o700 | (copy.mode & (preserve ? 0o777 : 0o755))).toString(8);
  const args = [guestPath(destination), name, mode, preserve ? 'keep' : 'new'];
  return ['sh', '-c', withoutComments(unpacker), 'paddock', ...args];
}

export interface FileReplacement {
  /** Absolute paths of host files. */
  readonly sources: readonly string[];
  /** The guest path as the user typed it. */
  readonly destination: string;
  /** An unused name for the temporary directory. */
  readonly stage: string;
}

/** `replacer` is the text of replace-files.sh, which describes the actions. */
export function replaceCommand(
  replacer: string,
  action: 'prepare' | 'new' | 'keep' | 'discard',
  { sources, destination, stage }: FileReplacement,
): readonly string[] {
  const names = sources.map((path) => path.slice(path.lastIndexOf('/') + 1));
  return ['sh', '-c', withoutComments(replacer), 'paddock', action, guestPath(destination), stage, ...names];
}

/** Parses the output of `prepare`: the sources to replace, and where to upload them. Null if there are none. */
export function parseStagedUpload(
  stdout: string,
  { sources, destination, stage }: FileReplacement,
): Pick<CopyRequest, 'sources' | 'destination'> | null {
  const [, place] = /^paddock-stage (\w+)$/mu.exec(stdout) ?? [];
  if (place === undefined) return null;
  const path = guestPath(destination);
  const directory = place === 'inside' ? `${path}/` : path.slice(0, path.lastIndexOf('/') + 1);
  return {
    sources: sources.filter((_, index) => stdout.includes(`paddock-blocked ${index}\n`)),
    destination: `${directory}${stage}/`,
  };
}

/**
 * Arguments for GNU tar to stream a directory to the `reader` command, and to fail if the reader fails. Unlike scp, tar
 * preserves symbolic links and can copy a link to a directory.
 */
export function tarSendArgv(
  { source, preserve }: Pick<DirectoryCopy, 'source' | 'preserve'>,
  reader: { readonly argv: readonly string[]; readonly cwd: string },
): readonly string[] {
  const filter = `cd ${remoteCommand([reader.cwd])} && exec ${remoteCommand(reader.argv)} >/dev/null`;
  // BusyBox applies a directory's read-only mode before it extracts the contents.
  const modes = preserve ? [] : ['--mode=u+w'];
  return ['-C', source, ...modes, '-I', filter, '-c', '-f', '-', '.'];
}

/**
 * Arguments for sh to do the same with bsdtar, the tar of macOS. Exits with 2 if either side of the pipe fails. The GNU
 * format leaves out extended attributes and sparse file maps, which BusyBox cannot read.
 */
export function bsdtarSendArgv(source: string, reader: readonly string[]): readonly string[] {
  // COPYFILE_DISABLE omits the `._` files that hold macOS metadata.
  const pack = 'COPYFILE_DISABLE=1 tar -c -f - --format gnutar -C "$source" . 3>&- || echo failed >&3';
  const script = `source=$1; shift; result=$({ { ${pack}; } | "$@" >/dev/null 3>&-; } 3>&1) && [ -z "$result" ] || exit 2`;
  return ['-c', script, 'paddock', source, ...reader];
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

/** The last lines of stderr, without the generic lines that tar prints after every failure. */
export function summarizeCopyError(stderr: string): string {
  // scp has read text as the length of an SFTP packet.
  if (stderr.includes('Received message too long'))
    return 'a start-up file of the login shell, such as ~/.bashrc, prints text, which breaks SFTP. Make it print only in interactive shells';
  const lines = stderr.trim().split(/\r?\n/u);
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
