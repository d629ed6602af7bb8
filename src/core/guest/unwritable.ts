// Detects a file system that has stopped accepting writes. After I/O errors, /proc/mounts can still list it as `rw`.

/**
 * Skips a path that is not mounted, or whose mount is read-only, which errors never cause. Creates a file, because
 * some kernels hide the failure of a smaller change. A full disk does not count, because a restart would not help.
 */
const probeScript = String.raw`for p; do
  P=$(readlink -f "$p" || echo "$p") awk '{ gsub(/\\040/, " ", $5) } $5 == ENVIRON["P"] { o = $6 } END { exit o !~ /^rw/ }' /proc/self/mountinfo || continue
  if f=$(LC_ALL=C mktemp "$p/.paddock-XXXXXX" 2>&1); then rm -f "$f"; continue; fi
  case $f in *Read-only* | *'Input/output error'* | *'I/O error'*) printf 'paddock-unwritable %s\n' "$p" ;; esac
done`;

export function writeProbeCommand(paths: readonly string[]): readonly string[] {
  return ['sudo', '-n', 'sh', '-c', probeScript, 'paddock', ...paths];
}

export function parseWriteProbe(paths: readonly string[], stdout: string): readonly string[] {
  const lines = stdout.split('\n');
  return paths.filter((path) => lines.includes(`paddock-unwritable ${path}`));
}

/** True if the console shows that the kernel has given up on a file system, which may since have been mounted again. */
export function showsFailedFileSystem(consoleLog: string): boolean {
  return /Aborting journal on device|Remounting filesystem read-only|XFS \(\S+\): .*[Ss]hut(?:ting)? down/u.test(
    consoleLog,
  );
}
