import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createNodeFiles } from '../../../../src/host/state/node-files.ts';
import type { Layout, NodeFiles } from '../../../../src/ports/state.ts';
import { createPrograms } from '../../../../src/host/system/exec.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

type RemoveFile = Parameters<NodeFiles['removeFile']>[0];

test.each(['remove_root_disk', 'remove_data_disk', 'remove_retained_disk'])(
  '%s also deletes a temporary file left by a crash',
  async (kind) => {
    const directory = temporaryDirectory('disk-');
    const files = createNodeFiles({ layout: { home: directory } as Layout, programs: createPrograms() });
    const disk = join(directory, 'root.qcow2');
    for (const file of [disk, `${disk}.new`, join(directory, 'another')]) writeFileSync(file, '');
    const stillOwned = () => Promise.resolve({ ok: true, value: undefined });
    const running = { kind, stillOwned } as unknown as RemoveFile;
    expect(await files.removeFile(running, disk)).toEqual({ ok: true, value: undefined });
    expect(readdirSync(directory)).toEqual(['another']);
    writeFileSync(`${disk}.new`, '');
    expect((await files.removeFile(running, disk)).ok).toBe(true);
    expect(existsSync(`${disk}.new`)).toBe(false);
  },
);
