import { writeSync } from 'node:fs';
import { createPrograms } from '../../../../src/host/system/exec.ts';

const args = ['-c', process.argv[2] ?? ''];
const ended = await createPrograms().attach({
  executable: 'sh',
  arguments: args,
  signal: new AbortController().signal,
});
writeSync(3, JSON.stringify(ended));
