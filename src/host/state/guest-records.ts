// Stores the records of `paddock changes`, in one file `NAME@NODE` for each node. No lock is needed, because a rename
// replaces each file.
import { randomUUID } from 'node:crypto';
import { lstat, open, rename, rm, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { compareText } from '../../core/base/text.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { labDirectories } from '../../core/state/paths.ts';
import type { GuestRecords, RecordDraft, StoredRecord } from '../../ports/guest-records.ts';
import { ensureDirectory } from '../files/atomic-write.ts';
import { listDirectory, safeReadFlags, syncPath, tryFileOperation } from '../files/fs.ts';
import { collectGarbageEarly } from '../system/resources.ts';

const draftPrefix = '.draft-';
/** A draft of this age belongs to a command that was killed. */
const abandonedAfterMs = 24 * 3_600_000;

export function createGuestRecords(home: string): GuestRecords {
  const directory = join(home, labDirectories.guestRecords);
  return {
    list() {
      // Every use of the records starts here.
      collectGarbageEarly();
      return listRecords(directory);
    },
    async read({ name, node }) {
      const { decodeRecord } = await import('../../core/changes/record.ts');
      const path = join(directory, `${name}@${node}`);
      const read = await tryFileOperation({ path, doing: 'read it' }, async () => {
        const file = await open(path, safeReadFlags);
        return decodeRecord(file.readLines()).finally(() => file.close());
      });
      if (!read.ok) return read;
      const { value } = read;
      return typeof value === 'string'
        ? fail(failure('record_unavailable', { name, problem: value, known: [] }))
        : ok(value);
    },
    draft: (name) => createDraft(home, directory, name),
  };
}

async function listRecords(directory: string): Promise<Result<readonly StoredRecord[]>> {
  const files = await listDirectory(directory);
  if (!files.ok) return files;
  const records: StoredRecord[] = [];
  for (const file of files.value) {
    const [name = '', node] = file.split('@');
    const stats = await lstat(join(directory, file)).catch(() => null);
    if (node !== undefined && stats !== null)
      records.push({ name, node, savedAt: stats.mtime.toISOString(), bytes: stats.size });
  }
  return ok(records.sort((a, b) => compareText(b.savedAt, a.savedAt)));
}

function createDraft(home: string, directory: string, name: string): RecordDraft {
  const drafts = new Map<string, string>();
  return {
    async add(node, record) {
      const { encodeRecord } = await import('../../core/changes/record.ts');
      const created = await ensureDirectory(directory, { within: home });
      if (!created.ok) return created;
      const path = join(directory, draftPrefix + randomUUID());
      drafts.set(node, path);
      return tryFileOperation({ path, doing: 'write it' }, () =>
        writeFile(path, encodeRecord(record), { flag: 'wx', mode: 0o600, flush: true }),
      );
    },
    publish: (obsolete) =>
      tryFileOperation({ path: directory, doing: 'write the record' }, async () => {
        const now = new Date();
        for (const [node, path] of drafts) {
          await utimes(path, now, now);
          await rename(path, join(directory, `${name}@${node}`));
        }
        for (const each of obsolete) await rm(join(directory, `${each.name}@${each.node}`), { force: true });
        await syncPath(directory);
      }),
    async discard() {
      const files = await listDirectory(directory);
      const all = files.ok ? files.value.filter((file) => file.startsWith(draftPrefix)) : [];
      const own = new Set(drafts.values());
      const removals = all.map(async (file) => {
        const path = join(directory, file);
        if (own.has(path) || Date.now() - (await lstat(path)).mtimeMs > abandonedAfterMs) await rm(path);
      });
      await Promise.allSettled(removals);
    },
  };
}
