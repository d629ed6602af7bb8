// Detects a file system that has stopped accepting writes. After I/O errors, /proc/mounts can still list it as `rw`.

/**
 * Skips a path that is not mounted, or whose mount is read-only, which errors never cause. Creates a file, because
 * some kernels hide the failure of a smaller change. A full disk is reported separately, because a restart would not help.
 * It has no free inode, or less than 1 MiB for ordinary users: XFS refuses writes before it reaches zero.
 */
const probeScript = String.raw`for p; do
  P=$(readlink -f "$p" || echo "$p") awk '{ gsub(/\\040/, " ", $5) } $5 == ENVIRON["P"] { o = $6 } END { exit o !~ /^rw/ }' /proc/self/mountinfo || continue
  df -Pk "$p" | awk 'NR == 2 { full = $2 > 0 && $4 < 1024 } END { exit !full }' && printf 'paddock-full %s\n' "$p"
  if f=$(LC_ALL=C mktemp "$p/.paddock-XXXXXX" 2>&1); then rm -f "$f"; continue; fi
  case $f in *Read-only* | *'Input/output error'* | *'I/O error'*) printf 'paddock-unwritable %s\n' "$p" ;; *'No space'*) printf 'paddock-full %s\n' "$p" ;; esac
done`;

export function writeProbeCommand(paths: readonly string[]): readonly string[] {
  return ['sudo', '-n', 'sh', '-c', probeScript, 'paddock', ...paths];
}

/** Mount points. */
export interface WriteProbe {
  readonly unwritable: readonly string[];
  readonly full: readonly string[];
}

export function parseWriteProbe(paths: readonly string[], stdout: string): WriteProbe {
  const lines = stdout.split('\n');
  return {
    unwritable: paths.filter((path) => lines.includes(`paddock-unwritable ${path}`)),
    full: paths.filter((path) => lines.includes(`paddock-full ${path}`)),
  };
}

/** True if the console shows that the kernel has given up on a file system, which may since have been mounted again. */
export function showsFailedFileSystem(consoleLog: string): boolean {
  return /Aborting journal on device|Remounting filesystem read-only|XFS \(\S+\): .*[Ss]hut(?:ting)? down/u.test(
    consoleLog,
  );
}
