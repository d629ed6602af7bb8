// The relocatable archive.
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { create } from 'tar';

export const archive = { tools: {}, build };

export function archiveName(version, platform) {
  return `paddock-${version}-${platform}`;
}

async function build({ tree, work, metadata }) {
  const name = archiveName(metadata.version, `${process.platform}-${process.arch}`);
  const file = join(work, `${name}.tar.gz`);
  cpSync(tree, join(work, name), { recursive: true });
  // `portable` omits the builder's user and group.
  await create({ file, cwd: work, gzip: true, portable: true }, [name]);
  return file;
}
