// The files of this Paddock that a server needs, and the digests that name their copies there.
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { compareText } from '../../core/base/text.ts';

export interface Build {
  readonly digest: string;
  /** Returns a gzipped tar archive. */
  pack(): Promise<Uint8Array>;
  /** Returns null unless Paddock was installed from a package that includes Node.js. */
  readRuntime(): Runtime | null;
}

export interface Runtime {
  /** For example `linux-x64`. */
  readonly platform: string;
  readonly sha256: string;
  /** Returns a gzipped tar archive of the program and its license. */
  pack(): Promise<Uint8Array>;
}

interface File {
  readonly name: string;
  readonly bytes: Buffer;
}

/** The code cache fits only this machine's Node.js. The server writes its own. */
const omitted = 'dist/program.cache';

export function readBuild(root: string): Build {
  const files = ['package.json', ...['dist', 'qemu', 'ansible'].flatMap((part) => listFiles(root, part))]
    .filter((name) => name !== omitted)
    .map((name) => readFile(root, name));
  const hash = createHash('sha256');
  for (const { name, bytes } of files) hash.update(`${name} ${bytes.length}\n`).update(bytes);
  return {
    digest: hash.digest('hex').slice(0, 32),
    pack: () => packFiles(root, files),
    readRuntime: () => readRuntime(join(root, 'runtime')),
  };
}

function readRuntime(directory: string): Runtime | null {
  if (!existsSync(join(directory, 'node'))) return null;
  const program = readFile(directory, 'node');
  return {
    platform: `${process.platform}-${process.arch}`,
    sha256: createHash('sha256').update(program.bytes).digest('hex'),
    pack: () => packFiles(directory, [readFile(directory, 'LICENSE'), program]),
  };
}

function readFile(root: string, name: string): File {
  return { name, bytes: readFileSync(join(root, name)) };
}

async function packFiles(root: string, files: readonly File[]): Promise<Uint8Array> {
  const { packTar } = await import('../archive/tar-stream.ts');
  const entries = files.map(({ name, bytes }) => {
    const mode = (statSync(join(root, name)).mode | 0o600) & 0o755;
    // The clock of the server may be behind.
    return { name, mode, mtime: new Date(0), sizeBytes: bytes.length, chunks: [bytes] };
  });
  return buffer(packTar(entries));
}

function listFiles(root: string, directory: string): readonly string[] {
  return readdirSync(join(root, directory), { withFileTypes: true })
    .sort((a, b) => compareText(a.name, b.name))
    .flatMap((entry) => {
      const name = `${directory}/${entry.name}`;
      return entry.isDirectory() ? listFiles(root, name) : [name];
    });
}
