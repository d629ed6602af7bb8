// The part of Git's protocol for remote helpers that leads to a connection. See gitremote-helpers(7).
import { readSync } from 'node:fs';
import type { Writable } from 'node:stream';
import type { GitService } from '../operations/git-url.ts';
import { writeAll } from './output.ts';

/** Offers `connect`, and reads Git's command from stdin. With `end`, Git has found that it needs nothing from the node. */
export async function readGitCommand(stdout: Writable): Promise<GitService | 'end'> {
  if (readLine() === 'capabilities') await writeAll(stdout, 'connect\n\n');
  const line = readLine();
  if (line === '') return 'end';
  if (line === 'connect git-upload-pack') return 'upload-pack';
  return line === 'connect git-receive-pack' ? 'receive-pack' : 'other';
}

/** Returns a function that passes the node's answers to Git, and resolves to false if Git is gone. */
export function answerWriter(stdout: Writable): (bytes: Uint8Array) => Promise<boolean> {
  // An empty line tells Git that the connection stands.
  let greeting = Buffer.from('\n');
  return (bytes) => {
    const answer = Buffer.concat([greeting, bytes]);
    greeting = Buffer.alloc(0);
    return new Promise((resolve) => {
      stdout.write(answer, (error) => {
        resolve(!error);
      });
    });
  };
}

/** Reads no further than the line, because ssh inherits the rest of the input. */
function readLine(): string {
  const byte = Buffer.alloc(1);
  let line = '';
  while (readSync(0, byte) === 1 && byte.toString() !== '\n') line += byte.toString();
  return line;
}
