// The adapter for the archive files of labs.
import { randomBytes } from 'node:crypto';
import { chmod, copyFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { FrozenLab } from '../../core/copy/model.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import { frozenFileName, type FrozenKind } from '../../core/state/frozen-files.ts';
import type { Archives } from '../../ports/archives.ts';
import type { Processes, Programs } from '../../ports/host.ts';
import { tryFileOperation } from '../files/fs.ts';
import { checkExtractedFiles } from './file-checks.ts';
import { extractArchive } from './read.ts';
import { prepareDestination, writeArchive } from './write.ts';

export function createArchives(host: { readonly programs: Programs; readonly processes: Processes }): Archives {
  return {
    prepareDestination: (file) => prepareDestination(host.processes, file),
    write: (description, transfer) => writeArchive(host.processes, description, transfer),
    async read(transfer, accept) {
      const extracted = await extractArchive(transfer, accept);
      if (!extracted.ok) return extracted;
      const checked = await checkExtractedFiles(host.programs, extracted.value, transfer);
      return checked.ok ? ok(extracted.value.description) : checked;
    },
    renameFiles,
    replaceFile,
  };
}

async function renameFiles(lab: FrozenLab, directory: string): Promise<Result<FrozenLab>> {
  const names = new Map<string, string>();
  const newName = (kind: FrozenKind, name: string): string => {
    const chosen = names.get(name) ?? frozenFileName(kind, randomBytes(16).toString('hex'));
    names.set(name, chosen);
    return chosen;
  };
  const nodes = lab.nodes.map(({ disks, firmwareVars, userData, ...node }) => ({
    ...node,
    disks: disks.map((disk) => ({ ...disk, file: newName('layer', disk.file) })),
    firmwareVars: firmwareVars && newName('firmwareVars', firmwareVars),
    userData: userData && newName('userData', userData),
  }));
  return tryFileOperation({ path: directory, doing: 'rename its files' }, async () => {
    for (const [from, to] of names) await rename(join(directory, from), join(directory, to));
    return { ...lab, nodes };
  });
}

function replaceFile(file: string, source: string): Promise<Result<void>> {
  return tryFileOperation({ path: file, doing: `copy ${source} here` }, async () => {
    await rm(file);
    await copyFile(source, file);
    await chmod(file, 0o400);
  });
}
