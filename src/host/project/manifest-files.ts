// Connects the readers of a manifest and of the files that it names.
import type { Readable } from 'node:stream';
import type { ManifestFiles } from '../../ports/host.ts';
import { expandPath, readManifest, readUserData, readVarsFiles } from '../files/inputs.ts';
import type { DigestCache } from '../provision/digest-cache.ts';
import { inspectShare } from './shared-directory.ts';

/** Implements the ManifestFiles port. The file name `-` reads from `stdin`. */
export function createManifestFiles(stdin: Readable, digests?: DigestCache): ManifestFiles {
  return {
    read: ({ file, cwd }) => readManifest(file, cwd, stdin),
    readVarsFiles,
    expandPath,
    readUserData,
    inspectShare,
    inspectStepFile: async (file) => (await import('../provision/files.ts')).inspectStepFile(file),
    inspectTree: async (tree) => (await import('../provision/files.ts')).inspectTree(tree, digests),
    checkOverrides: async (directory) => (await import('../provision/files.ts')).checkOverrides(directory),
    listShare: async (directory, filter) =>
      (await import('../provision/share-listing.ts')).listShare(directory, filter),
    readCertificates: async (file) => (await import('../provision/files.ts')).readCertificates(file),
  };
}
