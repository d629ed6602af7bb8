// Reads and rewrites a hosts file. Its text is Latin-1, which preserves bytes in any encoding.
import { readFile } from 'node:fs/promises';
import { shellQuote } from '../../core/base/text.ts';
import type { Result } from '../../core/errors/result.ts';
import { tryFileOperation } from '../files/fs.ts';

export function readHostsFile(path: string): Promise<Result<string>> {
  return tryFileOperation({ path, doing: 'read it' }, () => readFile(path, 'latin1'));
}

/**
 * Returns a script that replaces the text, unless the file has changed since it was read. It writes in place, because a
 * rename would lose a symlink or an SELinux label, and fails on the bind mount that containers use.
 */
export function rewriteScript(path: string, { from, to }: { readonly from: string; readonly to: string }): string {
  return `file=${shellQuote([path])}
[ -w "$file" ] || { echo "$file is read-only" >&2; exit 1; }
printf %s ${shellQuote([from])} | cmp -s - "$file" || { echo "another program has changed $file" >&2; exit 1; }
backup=$(mktemp /var/tmp/paddock-hosts.XXXXXX)
cat "$file" >"$backup"
if ! printf %s ${shellQuote([to])} >"$file"; then
  echo "cannot write $file; a backup is in $backup" >&2
  cat "$backup" >"$file"
  exit 1
fi
rm "$backup"`;
}
