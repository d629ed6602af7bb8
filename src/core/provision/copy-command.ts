// The shell text that puts the payload of a `copy` in its place in a guest.
import { displaySize } from '../base/text.ts';
import type { LoadedAction } from './model.ts';
import { quote } from './quote.ts';
import { setsAttributes } from './trees.ts';

type Copy = Extract<LoadedAction, { readonly kind: 'copy' }>;

/**
 * The payload is the file itself, or an archive of the directory. `id` is a file name that identifies the step and its
 * destination. `$created` lists the directories that the step has created for its current owner, each followed by NUL.
 */
export function copyCommand(copy: Copy, id: string, payloadBytes = 0): string {
  const { source, to, owner } = copy;
  const start = `to=${quote(to.startsWith('/') ? to : `./${to.replace(/^~(?:\/|$)/u, '')}`)}`;
  return [
    'set -e',
    start,
    // Root and the login user cannot write to each other's lists.
    `lists=\${1%/*}/directories-${id}; created=$lists.${quote(owner ?? '')}\${SUDO_UID:++root}`,
    ...(owner === undefined ? [] : [...resolveOwner(owner), transferDirectories]),
    ...(source === 'file' ? writeFile(copy, payloadBytes >= minLargeBytes) : extractDirectory(copy, payloadBytes)),
  ].join('; ');
}

/** From this size on, the guest's disk space matters more than the time that a few more programs take. */
const minLargeBytes = 16 * 2 ** 20;

/** GNU tar would otherwise replace a link to a directory, and change the attributes of existing directories. */
const selectTarOptions =
  'case $(tar --version 2>&1) in *GNU*) keep="--keep-directory-symlink --no-overwrite-dir" ;; *) keep= ;; esac';
const untar = 'tar $keep --no-same-permissions -x -o -m';

/** Unpacks the payload into the directory `$to`. */
export const extractCommand = `${selectTarOptions}; mkdir -p -- "$to" && ${untar} -C "$to" -f "$1"`;

/** Sets `$owner`. A user alone stands for that user's primary group. An unknown name fails before anything is written. */
function resolveOwner(owner: string): readonly string[] {
  const addGroup = 'if group=$(id -g "$owner" 2>/dev/null); then owner=$owner:$group; fi';
  return [`owner=${quote(owner)}`, ...(owner.includes(':') ? [] : [addGroup]), 'chown "$owner" "$1"'];
}

/** Reads paths, and prints those that meet a condition on `$path`. Each path is followed by NUL. */
function filterPaths(condition: string, prefix = '""'): string {
  return String.raw`xargs -0r sh -c 'for path; do path=$0$path; if ${condition}; then printf "%s\0" "$path"; fi; done' ${prefix}`;
}

/** Gives a new owner the directories that earlier runs created, as a fresh build would. */
const transferDirectories = [
  'for earlier in "$lists".*; do [ -f "$earlier" ] && [ "$earlier" != "$created" ] || continue',
  `${filterPaths('[ -d "$path" ]')} <"$earlier" | xargs -0r chown -h "$owner" --`,
  'cat "$earlier" >>"$created"; rm -f "$earlier"; done',
].join('; ');

/** Creates a directory and its parents. Only new directories get the owner. */
function makeDirectory(path: string, { owner }: Copy): string {
  const make = String.raw`mkdir "$1"; printf '%s\0' "$1" >>"$created"${owner === undefined ? '' : '; chown "$owner" "$1"'}`;
  return `create() { [ -d "$1/" ] || { create "\${1%/*}"; [ -d "$1" ] || { ${make}; }; }; }; create "${path}"`;
}

/** Changes only the entries of the archive, and no directory that existed. `setsAttributes` describes the payload. */
function extractDirectory(copy: Copy, payloadBytes: number): readonly string[] {
  const { source, owner, fileMode } = copy;
  const member = (name: string): string => `tar -xOf "$1" ${name}`;
  // This listing splits a name with a line break, so such a directory cannot get another owner later.
  const listDirectories = String.raw`tar $literal -tf "$1" | grep '/$' | tr '\n' '\0'`;
  const listFiles = String.raw`tar $literal -tf "$1" | grep -v '/$' | tr '\n' '\0'`;
  const isNested = setsAttributes(copy);
  const commands = [
    selectTarOptions,
    'literal=${keep:+--quoting-style=literal}',
    makeDirectory('$to', copy),
    ...(payloadBytes >= minLargeBytes ? [requireSpace(payloadBytes, isNested ? member('files') : listFiles)] : []),
    `new=$1.new; trap 'rm -f "$new"' EXIT`,
    `${isNested ? member('directories') : listDirectories} | ${filterPaths('[ ! -e "$path" ]', '"$to/"')} >"$new"`,
    'cat "$new" >>"$created"',
    isNested ? `${member('tree')} | ${untar} -C "$to" -f -` : `${untar} -C "$to" -f "$1"`,
  ];
  if (owner !== undefined) commands.push('xargs -0r chown -h "$owner" -- <"$new"');
  if (isNested) commands.push('cd "$to"');
  if (owner !== undefined) {
    const directories = `{ ${source === 'contents' ? String.raw`printf './\0'; ` : ''}${member('directories')}; }`;
    commands.push(`${member('files links')} | xargs -0r chown -h "$owner" --`, `${directories} | ${reportOtherOwners}`);
  }
  // A change of owner clears the set-user-ID bit, so the mode comes last.
  if (fileMode !== undefined) commands.push(`${member('files')} | xargs -0r chmod ${fileMode.toString(8)} --`);
  return commands;
}

/** On a full disk, tar leaves a fragment in place of an existing file. The files that it replaces count as free space. */
function requireSpace(payloadBytes: number, listFiles: string): string {
  const isShort = `[ "$free" -lt ${Math.floor(payloadBytes / 1024)} ]`;
  const addSizes = '{ while read -r size _; do free=$((free + size)); done; echo "$free"; }';
  const problem = `the files need ${displaySize(payloadBytes)} in %s, which has room for %sMiB; no file was changed`;
  return [
    'free=$(df -Pk "$to" | { read -r _; read -r _ _ _ size _; echo "$size"; })',
    `if ${isShort}; then free=$(${listFiles} | (cd "$to"; xargs -0r du -sk -- 2>/dev/null) | ${addSizes}); fi`,
    String.raw`if ${isShort}; then printf '${problem}\n' "$to" $((free / 1024)); exit 1; fi`,
  ].join('; ');
}

const maxReportedDirectories = 10;

/** Reads directories below `$to`, and names those whose owner is not that of the payload. */
const reportOtherOwners = [
  `xargs -0r stat -c '%u %n' -- | grep -v "^$(stat -c %u "$1") " | uniq | sed -n 1,${maxReportedDirectories}p |`,
  'while read -r _ path; do printf "note: the existing directory %s keeps its owner\\n" "${to%/}/${path#./}"; done',
].join(' ');

/**
 * Replaces the regular file `$to` by a rename, so that a running program keeps its file and a failed write loses
 * nothing. Continues if that is impossible, as for a mount point, a kernel setting or a file of another user.
 */
function replaceAndExit(owner: string, isLarge: boolean): string {
  const write = 'cat "$1" >"$new"';
  const isSameDisk = '[ "$(stat -c %d "$1")" = "$(stat -c %d "$new")" ]';
  return [
    `if [ -f "$to" ] && new=$(mktemp "\${to%/*}/.paddock.XXXXXX" 2>/dev/null); then trap 'rm -f "$new"' EXIT`,
    isLarge ? `if ${isSameDisk}; then mv -f "$1" "$new"; set -- "$new"; else ${write}; fi` : write,
    // Only GNU cp can copy ACLs and the SELinux label.
    'cp -a --attributes-only --no-preserve=timestamps "$to" "$new" 2>/dev/null || :',
    `{ chown "${owner}" "$new" && chmod "$mode" "$new" && mv -f "$new" "$to"; } 2>/dev/null && exit`,
    'fi',
  ].join('; ');
}

/**
 * Unless the step sets them, an existing file keeps its owner, and keeps its mode unless a copy gave it that mode. A
 * repeated copy therefore matches a fresh build. A list beside `$1` records those modes.
 */
function writeFile(copy: Copy, isLarge: boolean): readonly string[] {
  const { path, mode, to, owner, fileMode } = copy;
  const name = path.slice(path.lastIndexOf('/') + 1);
  const freshMode = (fileMode ?? 0o600 | (mode & 0o755)).toString(8);
  const recordMode = `printf '%s\\n' "${freshMode} $key" >>"$list"`;
  const create = `: >"$to"; chmod ${freshMode} "$to"; ${recordMode}`;
  const addExecuteBit = (mode & 0o100) === 0 ? [] : ['mode=$(printf %o $(($(printf %d "0$mode") | 64)))'];
  return [
    // Root and the login user cannot write to each other's list.
    `key=${quote(JSON.stringify([to, name]))} list=\${1%/*}/modes\${SUDO_UID:+.root}`,
    makeDirectory('${to%/*}/', copy),
    `[ ! -d "$to" ] || to=$to/${quote(name)}`,
    `[ -e "$to" ] || { ${create}; ${setsAttributes(copy) || isLarge ? '' : 'exec cat "$1" >"$to"; '}}`,
    '[ ! -L "$to" ] || to=$(readlink -f "$to")',
    'old=$(stat -c "%a %u:%g" "$to"); mode=${old% *}',
    `if [ "$mode" != ${freshMode} ] && grep -qsxF "$mode $key" "$list"; then mode=${freshMode}; ${recordMode}; fi`,
    ...(fileMode === undefined ? addExecuteBit : [`mode=${freshMode}`]),
    replaceAndExit(owner === undefined ? '${old#* }' : '$owner', isLarge),
    'cat "$1" >"$to"',
    owner === undefined
      ? '[ "$mode" = "${old% *}" ] || chmod "$mode" "$to"'
      : 'chown "$owner" "$to"; chmod "$mode" "$to"',
  ];
}
