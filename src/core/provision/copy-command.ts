// The shell text that puts the payload of a `copy` in its place in a guest.
import type { LoadedAction } from './model.ts';
import { quote } from './quote.ts';
import { setsAttributes } from './trees.ts';

type Copy = Extract<LoadedAction, { readonly kind: 'copy' }>;

/** The payload is the file itself, or an archive of the directory. */
export function copyCommand(copy: Copy): string {
  const { source, to, owner } = copy;
  const start = `to=${quote(to.startsWith('/') ? to : `./${to.replace(/^~(?:\/|$)/u, '')}`)}`;
  if (source !== 'file' && !setsAttributes(copy)) return `${start}; ${extractCommand}`;
  const commands = source === 'file' ? writeFile(copy) : extractWithAttributes(copy);
  return ['set -e', start, ...(owner === undefined ? [] : resolveOwner(owner)), ...commands].join('; ');
}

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

/** Creates a directory and its parents. Only new directories get the owner. */
function makeDirectory(path: string, { owner }: Copy): string {
  if (owner === undefined) return `mkdir -p "${path}"`;
  const create = '[ -d "$1/" ] || { create "${1%/*}"; [ -d "$1" ] || { mkdir "$1"; chown "$owner" "$1"; }; }';
  return `create() { ${create}; }; create "${path}"`;
}

/** Changes only the entries of the archive, and no directory that existed. `setsAttributes` describes the payload. */
function extractWithAttributes(copy: Copy): readonly string[] {
  const { owner, fileMode } = copy;
  const member = (name: string): string => `tar -xOf "$1" ${name}`;
  const printMissing = String.raw`for path; do [ -e "$path" ] || printf "%s\0" "$path"; done`;
  const findNewDirectories = [
    `new=$1.new; trap 'rm -f "$new"' EXIT`,
    `${member('directories')} | xargs -0r sh -c '${printMissing}' sh >"$new"`,
  ];
  return [
    selectTarOptions,
    makeDirectory('$to', copy),
    'cd "$to"',
    ...(owner === undefined ? [] : findNewDirectories),
    `${member('tree')} | ${untar} -f -`,
    ...(owner === undefined ? [] : [`${member('files links')} | cat "$new" - | xargs -0r chown -h "$owner" --`]),
    // A change of owner clears the set-user-ID bit, so the mode comes last.
    ...(fileMode === undefined ? [] : [`${member('files')} | xargs -0r chmod ${fileMode.toString(8)} --`]),
  ];
}

/**
 * Replaces the regular file `$to` by a rename, so that a running program keeps its file and a failed write loses
 * nothing. Continues if that is impossible, as for a mount point, a kernel setting or a file of another user.
 */
function replaceAndExit(owner: string): string {
  return [
    `if [ -f "$to" ] && new=$(mktemp "\${to%/*}/.paddock.XXXXXX" 2>/dev/null); then trap 'rm -f "$new"' EXIT`,
    'cat "$1" >"$new"',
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
function writeFile(copy: Copy): readonly string[] {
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
    `[ -e "$to" ] || { ${create}; ${setsAttributes(copy) ? '' : 'exec cat "$1" >"$to"; '}}`,
    '[ ! -L "$to" ] || to=$(readlink -f "$to")',
    'old=$(stat -c "%a %u:%g" "$to"); mode=${old% *}',
    `if [ "$mode" != ${freshMode} ] && grep -qsxF "$mode $key" "$list"; then mode=${freshMode}; ${recordMode}; fi`,
    ...(fileMode === undefined ? addExecuteBit : [`mode=${freshMode}`]),
    replaceAndExit(owner === undefined ? '${old#* }' : '$owner'),
    'cat "$1" >"$to"',
    owner === undefined
      ? '[ "$mode" = "${old% *}" ] || chmod "$mode" "$to"'
      : 'chown "$owner" "$to"; chmod "$mode" "$to"',
  ];
}
