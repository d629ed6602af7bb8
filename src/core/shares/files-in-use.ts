// Prepares the shares of a guest for a template, and finds the files in them that the guest still uses. After a load,
// such a file fails with an I/O error if the host has replaced it, whereas a fresh build would have opened the new one.

/** The command has printed the path of a file that is in use. Status 0 means that there is none. */
export const shareInUseStatus = 3;

/**
 * Reads mount tables, then links and mappings. A mount whose root is not `/` is a bind mount of a part of a share.
 * Those of a twin are Paddock's own, and lie inside the share.
 */
const findUse = String.raw`
/ - virtiofs paddock-git-/ { next }
/ - virtiofs / { gsub(/\\040/, " ", $5); if ($4 == "/") { mounts[$5]; next } print $5; exit ${shareInUseStatus} }
/ - / && $3 ~ /^[0-9]+:[0-9]+$/ { next }
{ for (mount in mounts) if (at = index($0, " " mount "/")) { print substr($0, at + 1); exit ${shareInUseStatus} } }`;

const listUses = 'cat /proc/[0-9]*/mountinfo /proc/[0-9]*/maps; ls -l /proc/[0-9]*/cwd /proc/[0-9]*/fd/';

/**
 * Also sends the writes in the page cache to the host. A guest that caches its shares trusts names and sizes for one
 * second of its own time, which must have passed before the save.
 */
export function settleSharesCommand({ isCached }: { readonly isCached: boolean }): readonly string[] {
  const script = `sync || exit; ${isCached ? 'sleep 1; ' : ''}{ ${listUses}; } 2>/dev/null | awk "$0"`;
  return ['sudo', '-n', 'sh', '-c', script, findUse];
}
