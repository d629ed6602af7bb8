// Finds the files of shares that a guest has mapped for writing. The guest writes such a file back in whole pages, so
// loaded memory would overwrite newer host data with old contents.

/** The command has printed the path of a mapped file. Status 0 means that there is none. */
export const mappingFoundStatus = 3;

/** mountinfo gives device numbers in decimal, and maps in hexadecimal. */
const findMapping = `
NR == FNR { if (/ - virtiofs /) { split($3, n, ":"); shares[sprintf("%02x:%02x", n[1], n[2])] } next }
$2 ~ /^.w.s$/ && $4 in shares { print substr($0, index($0, "/")); exit ${mappingFoundStatus} }`;

/** Uses cat, because awk would stop at a process that has just exited. */
export const sharedMappingCommand: readonly string[] = [
  ...['sudo', '-n', 'sh', '-c'],
  'cat /proc/[0-9]*/maps 2>/dev/null | awk "$0" /proc/self/mountinfo -',
  findMapping,
];
