import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { parse } from 'yaml';
import { runCli } from '../../../src/cli/run.ts';
import { collector } from '../../unit/cli/collector.ts';
import { writeProject } from '../vagrant/convert.ts';

/** Runs commands in a new project. With an answer, `run` uses a terminal. */
export function openCommandLine(files, manifest = 'paddock.yml') {
  const { root, home } = writeProject(files);
  const start = async (line, input, isTTY) => {
    const [stdin, stdout, stderr] = [new PassThrough().end(input), collector(), collector()];
    for (const stream of [stdin, stderr.stream]) Object.assign(stream, { isTTY });
    const process = { stdin, stdout: stdout.stream, stderr: stderr.stream, env: { HOME: home }, cwd: () => root };
    const exit = await runCli(line.split(' '), { process, signal: new AbortController().signal });
    return { exit, stdout: stdout.text(), stderr: stderr.text() };
  };
  const file = join(root, manifest);
  return {
    root,
    home,
    file,
    run: (line, answer?) => start(line, answer, answer !== undefined),
    pipe: (input, line) => start(line, input, false),
    vars: () => parse(readFileSync(file, 'utf8')).all.vars,
  };
}
