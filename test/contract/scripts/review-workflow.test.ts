// Runs the shell steps of the example's workflow as GitHub does. Scripts stand in for Git and Paddock.
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { commands } from '../../../src/cli/command-table.ts';
import { parseCommandLine } from '../../../src/cli/parse.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { writeProject } from '../../lab/provision/ansible-project.ts';
import { checkout } from '../../lab/checkout.ts';

const { steps } = parse(readFileSync(join(checkout, 'examples/review/workflow.yml'), 'utf8')).jobs.review;

test.each([0, 10])('the summary has three reports if changes --exit-code exits with %i', (exit) => {
  const cwd = temporaryDirectory('paddock-workflow-');
  const paddock = `#!/bin/sh\necho "$*" >>calls; echo report; case $* in *--exit-code*) exit ${exit} ;; esac`;
  writeProject(cwd, { 'bin/git': '#!/bin/sh', 'bin/paddock': paddock });
  const env = { PATH: `${cwd}/bin:${process.env.PATH}`, GITHUB_STEP_SUMMARY: 'summary' };
  const scripts = steps.flatMap(({ run }) => run ?? []);
  const statuses = scripts.map((script) => spawnSync('bash', ['-eo', 'pipefail', '-c', script], { cwd, env }).status);
  expect(statuses).toEqual([0, Math.sign(exit), 0]);
  expect(readFileSync(join(cwd, 'summary'), 'utf8')).toMatch(/^(\n## .*\n\n {4}report\n){3}$/u);
  for (const call of readFileSync(join(cwd, 'calls'), 'utf8').trim().split('\n'))
    expect(parseCommandLine(call.split(' '), commands).kind, call).toBe('run');
});
