// Without `workdir`, a terminal or a lab in the home directory, every command selects and refuses as in 0.9. The source
// of that release comes from Git history, and runs in this process with its own stand-ins.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { afterAll, expect, test } from 'vitest';
import { releases } from '../compat/releases.ts';
import { checkout } from '../lab/checkout.ts';
import { seed } from '../setup/sampling.ts';
import { byTier } from '../setup/tiers.ts';
import { frequentLines, lineOf, lines } from './selection-lines.ts';
import { pickerOf, recordGuestCalls, takesFile, Workspace } from './workspace.ts';

const { commit } = releases['0.9.0'];

/**
 * Each entry is required by a fault of 0.9. `asReleased` gives the selection with which 0.9 must do the same. Warnings and
 * suggestions are not compared, so the `--home` with which a suggestion repeats PADDOCK_HOME needs no entry.
 */
const differences = [
  {
    name: "a command with a new --lab in a subdirectory of a Git checkout finds the checkout's manifest",
    applies: ({ selection, line, released }) =>
      selection.lab !== undefined && takesFile(line) && released.reason === 'manifest_not_found',
    asReleased({ selection }, workspace) {
      const directory = workspace.findUp(selection.directory, 'paddock.yml', '.git');
      const isInCheckout = workspace.findUp(selection.directory, '.git') !== undefined;
      return isInCheckout ? { ...selection, file: `${directory}/paddock.yml` } : selection;
    },
  },
  {
    name: 'exec -- WORD.LAB selects that lab only if WORD is a node or a group there',
    applies: ({ line, current, unsplit }) => /^-- \w+\./u.test(line.rest) && isDeepStrictEqual(current, unsplit),
  },
  {
    name: 'exec -- COMMAND reports why it has no lab, instead of a missing argument',
    applies: ({ line, released, current }) =>
      line.command === 'exec' &&
      released.message?.startsWith('missing required argument') &&
      ['project_moved', 'lab_unknown', 'no_deployment'].includes(current.reason) &&
      isDeepStrictEqual({ ...released, reason: current.reason }, current),
  },
];

/** Below the checkout, the release finds the installed packages. */
function extractRelease(): string {
  mkdirSync(join(checkout, '.cache'), { recursive: true });
  const root = mkdtempSync(join(checkout, '.cache', 'selection-'));
  const paths = ['src', 'qemu', 'ansible', 'test', 'package.json', 'tsconfig.json'];
  execFileSync('git', ['archive', '--output', join(root, 'source.tar'), commit, ...paths], { cwd: checkout });
  execFileSync('tar', ['-xf', 'source.tar'], { cwd: root });
  return root;
}

async function loadVersion(root: string) {
  const load = (path) => import(join(root, path));
  const rig = await (await load('test/sequence/run-sequence.ts')).openRig();
  const guestCalls = recordGuestCalls(await load('src/host/ssh/guest.ts'), rig.host);
  const { World } = await load('test/sequence/world.ts');
  const { commands } = await load('src/cli/command-table.ts');
  const kinds = ['plain', 'plain', 'plain', 'plain', 'custom', 'Vagrantfile', 'bare'];
  const open = (each) => new Workspace(new World(rig), { pick: pickerOf(each), kinds, guestCalls }).open(rig.baseImage);
  return { open, commands, close: rig.close };
}

const releaseRoot = extractRelease();
const versions = [await loadVersion(releaseRoot), await loadVersion(checkout)];
afterAll(() => {
  for (const { close } of versions) close();
  rmSync(releaseRoot, { recursive: true });
});

/** The presets `--share` and `dev` write a `workdir`. */
const isCompared = ({ command, rest }) =>
  versions[0].commands.some(({ name }) => name === command) && !(command === 'init' && /^(?:--share|dev)/u.test(rest));

/** The name that `--lab .` creates has a hash of the directory's path, which differs between the two versions. */
const withoutHash = (name) => name?.replace(/-[\da-f]{8}/u, '-HASH') ?? null;

async function outcomeOf(workspace, selection, line) {
  const { exit, json, changed, entered, provisioned } = await workspace.run(selection, line);
  const outcome = { exit, reason: json.reason ?? null, lab: withoutHash(json.lab) };
  for (const [key, names] of Object.entries({ changed, entered, provisioned }))
    outcome[key] = names.map(withoutHash).sort();
  outcome.labs = (await workspace.listLabs(selection.directory))
    .map(({ name, project, state, selected }) =>
      [withoutHash(name), project && workspace.relative(project), state, selected].join(' '),
    )
    .sort();
  // The wording may differ, so comparisons skip it.
  return Object.defineProperty(outcome, 'message', { value: json.message });
}

function draw(pick, workspace, { recent, line, number }) {
  const labs = ['default', ...workspace.labDirectories().keys()].filter((name) => name === withoutHash(name));
  const [lab, unused] = [pick(labs.sort()), `new-${number}`];
  const top = pick(pick([recent, workspace.directories()]));
  const directory = pick([top, top, top, top, top, `${top}/src`, `${top}/src`, '../output']);
  const home = pick([...workspace.labDirectories().values(), 'scratch'].filter((path) => path === withoutHash(path)));
  const named = pick([{ lab }, { lab: unused }, { lab: '.' }, { lab: '.' }, { home }, { home, lab }]);
  const near = workspace.manifests().filter((path) => path.startsWith(`${top}/`));
  const file = takesFile(line) ? pick(pick([[], [], [], near, workspace.manifests()])) : undefined;
  return {
    selection: { directory, ...pick([{}, {}, named]), isInline: pick([true, false]), file },
    line: { ...line, rest: line.rest.replace('LAB', lab).replace('NEW', unused) },
  };
}

const met = new Set();

async function compare([released, current], { selection, line }) {
  const facts = { selection, line, released: await outcomeOf(released, selection, line) };
  facts.current = await outcomeOf(current, selection, line);
  met.add(facts.released.reason).add(line.command);
  if (isDeepStrictEqual(facts.current, facts.released)) return;
  const story = `${current.story()}\n0.9: ${facts.released.message}\nnow: ${facts.current.message}\n`;
  if (line.command === 'exec' && /^-- \w+\./u.test(line.rest)) {
    const { reason, ...unsplit } = await outcomeOf(current, selection, { ...line, rest: '-- pwd' });
    facts.unsplit = { ...unsplit, reason };
  }
  const difference = differences.find(({ applies }) => applies(facts));
  if (difference === undefined) return expect(facts.current, story).toEqual(facts.released);
  met.add(difference.name);
  if (difference.asReleased === undefined) return;
  const equivalent = await outcomeOf(released, difference.asReleased(facts, released), line);
  expect(facts.current, `${story}${difference.name}\n`).toEqual(equivalent);
}

const seeds = Array.from({ length: byTier({ default: 4, release: 4, full: 60 }) }, (_, index) => seed + index);
const allLines = lines.filter(isCompared);

test.each(seeds)('0.9 and this version select and refuse alike with PADDOCK_TEST_SEED=%i', async (each) => {
  const workspaces = [await versions[0].open(each), await versions[1].open(each)];
  const pick = pickerOf(each + 1);
  try {
    for (const workspace of workspaces) {
      await workspace.create('code/shop', 'plain');
      for (const path of ['code/blog', 'code/a/app']) await workspace.create(path);
    }
    await compare(workspaces, { selection: { directory: 'code/shop' }, line: lineOf('up') });
    // Any four consecutive seeds have every line.
    const pending = allLines.filter((_, index) => index % 4 === each % 4);
    let recent = ['code/shop'];
    for (let number = 0; pending.length > 0; number += 1) {
      if (number % 3 === 0) [recent] = [await workspaces[0].change(), await workspaces[1].change()];
      if (recent.length === 0) recent = workspaces[0].directories();
      const line = pick([true, false, false]) ? pending.pop() : pick(frequentLines.filter(isCompared));
      await compare(workspaces, draw(pick, workspaces[0], { recent, line, number }));
    }
  } finally {
    for (const { world } of workspaces) world.remove();
  }
});

test('the listed differences exist', async () => {
  const workspaces = [await versions[0].open(seed), await versions[1].open(seed)];
  for (const workspace of workspaces) await workspace.create('code/shop', 'plain', true);
  const cases = [
    [{ directory: 'code/shop/src', lab: 'test' }, lineOf('up')],
    [{ directory: '../output' }, { ...lineOf('exec'), rest: '-- hostname.test' }],
    [{ directory: 'code/shop', lab: 'mistyped' }, lineOf('exec')],
    [{ directory: '../output' }, lineOf('up')],
  ];
  for (const [selection, line] of cases) await compare(workspaces, { selection, line });
  expect(differences.map(({ name }) => name).filter((name) => !met.has(name))).toEqual([]);
});

test('the cases have every command of 0.9, and its refusals', () => {
  const refusals = ['lab_of_other_project', 'lab_unknown', 'usage_error', 'manifest_not_found'];
  const wanted = [...versions[0].commands.map(({ name }) => name), ...refusals];
  expect(wanted.filter((each) => !met.has(each))).toEqual([]);
});
