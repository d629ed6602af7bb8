import { spawnSync } from 'node:child_process';
import { appendFileSync, copyFileSync, mkdirSync, readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, relative } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';

const root = join(import.meta.dirname, '../../..');
const { forbidden } = createRequire(import.meta.url)('../../../.dependency-cruiser.cjs');

function directoriesIn(path) {
  const entries = readdirSync(join(root, path), { withFileTypes: true });
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => name);
}

const pairsOf = (names) => names.flatMap((from) => names.filter((to) => to !== from).map((to) => [from, to]));

/** Runs `npm run directions` on a source tree that has only these imports. Returns the rules that each has broken. */
function check(imports) {
  const directory = temporaryDirectory('paddock-directions-');
  const append = (path, text) => {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    appendFileSync(join(directory, path), text);
  };
  for (const file of ['package.json', '.dependency-cruiser.cjs']) copyFileSync(join(root, file), join(directory, file));
  append('tsconfig.json', '{}');
  for (const [from, to, form = 'import { value } from'] of imports) {
    const isPackage = to.startsWith('node_modules/');
    const isBuiltIn = !to.includes('/');
    const name = isPackage ? to.split('/')[1] : isBuiltIn ? `node:${to}` : `./${relative(dirname(from), to)}`;
    append(from, `${form} '${name}';\n`);
    if (!isBuiltIn && !to.includes('absent')) append(to, '');
  }
  const env = { ...process.env, NO_COLOR: '1', PATH: `${join(root, 'node_modules/.bin')}:${process.env.PATH}` };
  const { status, stdout } = spawnSync('npm', ['run', '-s', 'directions'], { cwd: directory, env, encoding: 'utf8' });
  const errors = [...stdout.matchAll(/error ([\w-]+): (\S+) →\s+(\S+)/gu)];
  const broken = ([from, to]) =>
    errors.filter((error) => error[2] === from && (error[3] === to || to.includes('absent'))).map(([, rule]) => rule);
  return { status, broken };
}

const asType = 'import type { Value } from';

/** The rule, and an import that breaks it. */
const planted = [
  ['no-circular', 'src/core/a.ts', 'src/core/b.ts'],
  ['core-imports', 'src/core/recovery/a.ts', 'src/operations/specs.ts'],
  ['core-imports', 'src/core/recovery/b.ts', 'src/operations/apply/spec.ts', asType],
  ['ports-imports', 'src/ports/a.ts', 'src/engine/z.ts'],
  ['engine-imports', 'src/engine/a.ts', 'src/lab/z.ts'],
  ['engine-imports', 'src/engine/b.ts', 'src/operations/specs.ts', asType],
  ['host-imports', 'src/host/a.ts', 'src/backends/z.ts'],
  ['backends-has-an-order', 'src/backends/service-client/a.ts', 'src/backends/service/z.ts', asType],
  ['service-stands-apart', 'src/lab/compose.ts', 'src/backends/service/z.ts'],
  ['value-checks-stand-alone', 'src/core/provision/timeout.ts', 'src/core/z.ts'],
  ['host-has-an-order', 'src/host/files/a.ts', 'src/host/git/z.ts'],
  ['backends-imports', 'src/backends/a.ts', 'src/host/ssh/z.ts'],
  ['convert-imports', 'src/convert/a.ts', 'src/ports/z.ts'],
  ['lab-imports', 'src/lab/a.ts', 'src/operations/specs.ts'],
  ['ui-imports', 'src/ui/a.ts', 'src/operations/specs.ts'],
  ['operations-imports', 'src/operations/apply/a.ts', 'src/cli/z.ts'],
  ['cli-imports', 'src/cli/a.ts', 'src/engine/z.ts'],
  ['worker-imports', 'src/worker/a.ts', 'src/cli/z.ts'],
  ['library-imports', 'src/library/a.ts', 'src/worker/z.ts', asType],
  ...['execa', 'proper-lockfile', 'undici', 'ink', 'commander'].map((name) => [
    `${name}-in-one-place`,
    'src/host/b.ts',
    `node_modules/${name}/index.js`,
  ]),
  ['specs-stand-alone', 'src/operations/disk/spec.ts', 'src/core/z.ts'],
  ['families-stand-alone', 'src/operations/apply/b.ts', 'src/operations/copies/z.ts', asType],
  ['families-stand-alone', 'src/operations/labs/a.ts', 'src/operations/remote/z.ts'],
  ['families-do-not-dispatch', 'src/operations/labs/b.ts', 'src/operations/call.ts'],
  ['dispatch-is-explicit', 'src/operations/implement.ts', 'src/operations/copies/z.ts'],
  ['callers-do-no-work', 'src/cli/c.ts', 'src/operations/copies/z.ts'],
  ['only-views-render', 'src/operations/apply/c.ts', 'src/ui/z.ts'],
  ['selection-has-one-entry', 'src/cli/b.ts', 'src/lab/selection/rule.ts'],
  ['core-packages', 'src/core/c.ts', 'fs'],
  ['convert-is-pure', 'src/convert/b.ts', 'fs'],
  ['main-imports-cli', 'src/main.ts', 'src/engine/z.ts'],
  ['compose-alone-builds', 'src/lab/b.ts', 'src/host/z.ts'],
  ['library-imports-types', 'src/library/b.ts', 'src/lab/z.ts'],
  ['views-import-types', 'src/operations/apply/view.ts', 'src/engine/z.ts'],
  ['not-to-test', 'src/core/d.ts', 'test/z.ts'],
  ['resolvable', 'src/core/e.ts', 'src/core/absent.ts'],
];

test('a planted import breaks each rule', () => {
  expect(new Set(planted.map(([rule]) => rule))).toEqual(new Set(forbidden.map(({ name }) => name)));
  const { status, broken } = check([...planted.map((row) => row.slice(1)), ['src/core/b.ts', 'src/core/a.ts']]);
  expect(status).not.toBe(0);
  for (const [rule, from, to] of planted) expect(broken([from, to]), `${from} imports ${to}`).toContain(rule);
});

test('of two directories, at most one may import the other, and a family imports no other', () => {
  const edge = (parent, [from, to]) => [`${parent}/${from}/from.ts`, `${parent}/${to}/to.ts`, asType];
  const ordered = ['src', 'src/host', 'src/backends'].flatMap((parent) =>
    pairsOf(directoriesIn(parent)).map((pair) => [parent, pair]),
  );
  const families = pairsOf(directoriesIn('src/operations').filter((name) => name !== 'remote'));
  const { broken } = check([
    ...ordered.map(([parent, pair]) => edge(parent, pair)),
    ...families.map((pair) => edge('src/operations', pair)),
  ]);
  const isAllowed = (parent, pair) => broken(edge(parent, pair)).length === 0;
  expect(isAllowed('src', ['engine', 'core'])).toBe(true);
  expect(ordered.filter(([parent, pair]) => isAllowed(parent, pair) && isAllowed(parent, pair.toReversed()))).toEqual(
    [],
  );
  expect(families.filter((pair) => isAllowed('src/operations', pair))).toEqual([]);
});
