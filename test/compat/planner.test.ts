// Runs the planner of 0.5, taken from Git history, beside the current one.
import { execFileSync, spawnSync } from 'node:child_process';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { build } from 'esbuild';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { authorize } from '../../src/core/plan/authorize.ts';
import { changeRules } from '../../src/core/plan/changes.ts';
import { makePlan } from '../../src/core/plan/planner.ts';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { checkout } from '../lab/checkout.ts';
import { needs } from '../setup/needs.ts';
import { isFull, seed } from '../setup/sampling.ts';
import { sha256 } from '../unit/core/plan/model-lab.ts';
import { planPair } from './plan-pairs.ts';
import { releases } from './releases.ts';

const { commit } = releases['0.5.0'];
const hasHistory = spawnSync('git', ['cat-file', '-e', commit], { cwd: checkout }).status === 0;

async function loadReleasedPlanner() {
  const root = temporaryDirectory('paddock-planner-');
  execFileSync('git', ['archive', '--output', join(root, 'core.tar'), commit, 'src/core', 'tsconfig.json'], {
    cwd: checkout,
  });
  execFileSync('tar', ['-xf', 'core.tar'], { cwd: root });
  const contents = "export { makePlan } from './planner.ts'; export { authorize } from './authorize.ts';";
  const outfile = join(root, 'planner.cjs');
  const stdin = { contents, resolveDir: join(root, 'src/core/plan') };
  await build({ stdin, outfile, bundle: true, platform: 'node', nodePaths: [join(checkout, 'node_modules')] });
  return createRequire(import.meta.url)(outfile);
}

const commands = [
  { command: 'up' },
  { command: 'reload' },
  { command: 'reload', shares: true },
  { command: 'resize' },
  { command: 'resize', restart: true },
  { command: 'recreate' },
];

/** The grants, or the reason code and the nodes that a script sees. */
function permission(result) {
  if (result.ok) return { grants: result.value };
  const [{ reason, nodes, node }] = result.failures;
  return { reason, nodes: nodes ?? [node] };
}

function published({ name, desired }, { outcome, changes, effects, obstacles }) {
  return { name, specHash: desired?.specHash, outcome, changes, effects, obstacles: obstacles.map(({ path }) => path) };
}

const advice = ({ action, actionEffects, next, afterResume }) => ({ action, actionEffects, next, afterResume });

/** The intended difference: `reload` detaches a disk, and reattaches it even above a mount. 0.5 needed `recreate`. */
function isNewReload({ action, actionEffects: { setsAside, attaches } }, old) {
  return action === 'reload' && old.action === 'recreate' && setsAside.length + attaches.length > 0;
}

test('outcomes, hashes and permissions are those of 0.5', {
  ...needs('the Git history of 0.5', hasHistory),
  timeout: 600_000,
}, async () => {
  const released = await loadReleasedPlanner();
  const seen = new Set();
  const pairs = fc.sample(planPair, { seed, numRuns: isFull ? 10_000 : 1000, unbiased: true });
  for (const [index, pair] of pairs.entries()) {
    const label = `pair ${index} of seed ${seed}`;
    const request = { ...pair, source: { kind: 'stdin', sha256: '' }, sha256 };
    const [old, plan] = [released.makePlan(request).value, makePlan(request).value];
    const nodes = plan.nodes.map((node) => published(node, node.released));
    expect(nodes, label).toEqual(old.nodes.map((node) => published(node, node)));
    expect(plan.planHash, label).toBe(old.planHash);
    const hasNewReload = plan.nodes.some((node, position) => isNewReload(node, old.nodes[position]));
    // A node outside the scope may have to release a name first, with its own command.
    const [before, after] = [released.makePlan, makePlan].map((make) => make({ ...request, scope: null }).value.nodes);
    if (!after.some((node, position) => isNewReload(node, before[position])))
      expect(plan.nodes.map(advice), label).toEqual(old.nodes.map(advice));
    for (const command of commands) {
      const now = permission(authorize({ ...command, plan }));
      if (hasNewReload && command.command === 'reload')
        expect(
          now.grants?.find(({ kind }) => kind !== 'restart'),
          label,
        ).toBeUndefined();
      else expect(now, label).toEqual(permission(released.authorize({ ...command, plan: old })));
      for (const { kind } of now.grants ?? []) seen.add(`${command.command} grants ${kind}`);
    }
    for (const { kind } of plan.nodes.flatMap(({ changes }) => changes)) seen.add(kind);
  }
  const rareGrants = ['up grants restart', 'resize grants resize', 'recreate grants create'];
  expect([...Object.keys(changeRules), ...rareGrants].filter((each) => !seen.has(each))).toEqual([]);
});
