// Lists a directory for the tar process of an upload.
import { type Dirent, readdirSync } from 'node:fs';
import type { DirectoryCopy } from '../../core/guest/copy.ts';
import { stagedHeader } from '../../core/guest/staged-archive.ts';
import { describePathError } from '../../core/spec/host-tools.ts';
import { errorCode } from '../files/fs.ts';

interface UploadList {
  /** The input that `tarSendArgv` describes. */
  readonly stdin: Buffer;
  readonly headerBytes: number;
  /** One message for each directory that could not be read. */
  readonly problems: readonly string[];
}

/** Names are read as Latin-1, which keeps the bytes of any encoding. */
export function listUpload({ source }: DirectoryCopy, stage: string): UploadList {
  const names: string[] = [];
  const parents: string[] = [];
  const empty: string[] = [];
  const problems: string[] = [];
  // Depth first, because GNU tar applies the mode of a directory as soon as the archive leaves it.
  const visit = (directory: string): void => {
    const path = Buffer.concat([Buffer.from(source), Buffer.from(directory.slice(1), 'latin1')]);
    let entries: Dirent[];
    try {
      entries = readdirSync(path, { withFileTypes: true, encoding: 'latin1' });
    } catch (error) {
      problems.push(`${path.toString()} ${describePathError(errorCode(error))}`);
      return;
    }
    names.push(directory);
    if (entries.length === 0) empty.push(directory);
    const files = entries.filter((entry) => !entry.isDirectory());
    if (files.length > 0) {
      parents.push(directory);
      names.push(`${directory}/.`);
    }
    for (const { name } of files) names.push(`${directory}/./${name}`);
    for (const entry of entries) if (entry.isDirectory()) visit(`${directory}/${entry.name}`);
  };
  visit('.');
  const header = stagedHeader({ stage, directories: empty, parents }, (text) => text.length);
  const stdin = Buffer.from(header + names.map((name) => `${name}\0`).join(''), 'latin1');
  return { stdin, headerBytes: header.length, problems };
}
