// Reads and writes qcow2 files through one long-lived qemu-io, which is much cheaper than a process for each access.
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import pLimit from 'p-limit';
import { blockBytes, type Disk } from './model.ts';

const prompt = 'qemu-io> ';
/** The first MiB of a disk is outside the model. A root disk holds the guest's own files there, as JSON. */
const reservedBytes = 2 ** 20;
const documentOffset = 2 ** 16;
const lengthBytes = 4;

export type QemuIo = ReturnType<typeof startQemuIo>;

export function startQemuIo(directory: string) {
  const child = spawn('sh', ['-c', 'exec qemu-io 2>&1'], { stdio: ['pipe', 'pipe', 'inherit'] });
  const chunks = child.stdout.setEncoding('latin1')[Symbol.asyncIterator]();
  const queue = pLimit(1);
  void queue(readReply);

  async function readReply() {
    let text = '';
    while (!text.endsWith(prompt)) {
      const { done, value } = await chunks.next();
      if (done) throw new Error(`qemu-io exited: ${text}`);
      text += value;
    }
    return text.slice(0, -prompt.length).trim();
  }

  function ask(command) {
    child.stdin.write(`${command}\n`);
    return readReply();
  }

  async function run(command) {
    const reply = await ask(command);
    if (reply !== '') throw new Error(`qemu-io ${command}: ${reply}`);
  }

  function withImage(file, flags, use) {
    return queue(async () => {
      await run(`open ${flags} -t unsafe -o driver=qcow2 ${file}`);
      try {
        return await use();
      } finally {
        await run('close');
      }
    });
  }

  async function read(offset, length) {
    const lines = (await ask(`read -v ${offset} ${length}`)).matchAll(/^[\da-f]+: {2}((?:[\da-f]{2} )+)/gmu);
    return Buffer.from([...lines].map(([, hex]) => hex.replaceAll(' ', '')).join(''), 'hex');
  }

  async function findDifference({ sizeMiB, blocks }: Disk) {
    const size = await ask('length');
    if (size !== `${sizeMiB} MiB`) return `has ${size} instead of ${sizeMiB} MiB`;
    const offsets = Object.keys(blocks).map(Number);
    const edges = [reservedBytes, ...offsets.flatMap((offset) => [offset, offset + blockBytes]), sizeMiB * 2 ** 20];
    for (const [index, end] of edges.slice(1).entries()) {
      const start = edges[index];
      const byte = blocks[start] ?? 0;
      if (end > start && (await ask(`read -q -P ${byte} ${start} ${end - start}`)) !== '')
        return `does not hold the byte ${byte} from offset ${start} to ${end}; the first is ${(await read(start, 1))[0]}`;
    }
    return null;
  }

  return {
    writeBlock: (file, offset, byte) =>
      withImage(file, '', () => run(`write -q ${byte === 0 ? '-z' : `-P ${byte}`} ${offset} ${blockBytes}`)),
    /** Describes how the size or any byte of the file differs from the model. Null if they are equal. */
    compare: (file, disk: Disk) => withImage(file, '-r', () => findDifference(disk)),
    readDocument: (file) =>
      withImage(file, '-r', async () => {
        const length = (await read(documentOffset, lengthBytes)).readUInt32BE();
        return length === 0 ? null : JSON.parse((await read(documentOffset + lengthBytes, length)).toString());
      }),
    writeDocument: (file, value) =>
      withImage(file, '', () => {
        const bytes = Buffer.concat([Buffer.alloc(lengthBytes), Buffer.from(JSON.stringify(value))]);
        bytes.writeUInt32BE(bytes.length - lengthBytes);
        const source = join(directory, 'document');
        writeFileSync(source, bytes);
        return run(`write -q -s ${source} ${documentOffset} ${bytes.length}`);
      }),
    /** Resolves once every access that was requested so far has ended. */
    drain: () => queue(() => undefined),
    close: () => child.stdin.end(),
  };
}
