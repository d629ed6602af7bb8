// Every step has `rerun: changed`, so a digest that an upgrade changes would repeat the step.
import { appendFileSync, copyFileSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { firstRows } from '../setup/tiers.ts';
import { fixtures, manifestPath, openCompatLab, openRealCompatLab, runCompat } from './released.ts';
import { homeWithState, portableState } from './state-files.ts';
import { writeStepFiles } from './step-files.ts';

const { lab, close } = await openCompatLab();
afterAll(close);

const treeSteps = ['directory', 'contents', 'linked-directory'];

test.each([
  ['no edit', () => undefined, []],
  ['renaming a step', (at) => replaceIn(at('paddock.yml'), 'name: contents', 'name: renamed'), []],
  ['an edit of a command', (at) => replaceIn(at('paddock.yml'), 'WORD: one', 'WORD: two'), ['run']],
  ['an edit of a file', (at) => appendFileSync(at('tree/private'), 'x'), ['private-file', 'linked-file', ...treeSteps]],
  ['an edit beside a secret', (at) => appendFileSync(at('with-secret/settings'), 'x'), ['with-secret']],
  ['a new link target', (at) => relink(at('tree/to-file'), 'program'), treeSteps],
])('after %s, only the edited steps of a released lab are changed', async (_, edit, changed) => {
  const released = await fixtures('state-steps.json', recordSteps);
  // Unchanged steps show that all releases have the same digests, so the quick tier edits only the first.
  for (const { version, text } of changed.length === 0 ? released : firstRows(1, released)) {
    const project = temporaryDirectory('paddock-compat-');
    copyFileSync(manifestPath('steps'), join(project, 'paddock.yml'));
    writeStepFiles(project);
    edit((name) => join(project, name));
    const { stdout } = await runCompat(lab, ['plan', '--json', '--home', homeWithState(text)], { cwd: project });
    const { nodes, steps } = JSON.parse(stdout);
    expect(nodes, stdout).toMatchObject([{ outcome: 'unchanged' }]);
    expect(steps).toHaveLength(JSON.parse(text).nodes.meta.provisioning.results.length);
    const unfinished = steps
      .map(({ name, nodes }) => [name, nodes[0].status])
      .filter(([, status]) => status !== 'done');
    expect(unfinished, version).toEqual(changed.map((name) => [name, 'changed']));
  }
});

function replaceIn(file: string, from: string, to: string) {
  writeFileSync(file, readFileSync(file, 'utf8').replace(from, to));
}

function relink(link: string, target: string) {
  rmSync(link);
  symlinkSync(target, link);
}

async function recordSteps(): Promise<string> {
  const real = openRealCompatLab({ isolateNetwork: true }, 'steps');
  onTestFinished(() => real.close());
  writeStepFiles(real.folder);
  for (const command of ['up', 'snapshot save provisioned', 'stop --force']) {
    const { exit, stderr } = await real.run(command.split(' '), { timeoutMs: 500_000 });
    expect(exit, stderr).toBe(0);
  }
  return portableState(real);
}
