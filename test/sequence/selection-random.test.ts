// Runs every command among projects, clones and worktrees that are created, moved and deleted in between. The test
// knows only which directory owns each lab. It never computes the lab that a command should select.
import { readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, expect, test, vi } from 'vitest';
import { commands } from '../../src/cli/command-table.ts';
import { specs } from '../../src/operations/specs.ts';
import * as ssh from '../../src/host/ssh/guest.ts';
import * as store from '../../src/host/state/store.ts';
import { seed } from '../setup/sampling.ts';
import { byTier, releaseTest } from '../setup/tiers.ts';
import { openRig } from './run-sequence.ts';
import { frequentLines, type Line, lineOf, lines } from './selection-lines.ts';
import {
  isAtOrBelow,
  manifestOf,
  pickerOf,
  recordGuestCalls,
  type Selection,
  takesFile,
  Workspace,
} from './workspace.ts';
import { World } from './world.ts';

const rig = await openRig();
afterAll(rig.close);
const guestCalls = recordGuestCalls(ssh, rig.host);
/** Every read of a lab's state or history starts here. */
const openStore = vi.spyOn(store, 'createStateStore');

const kinds = ['workdir', 'workdir', 'plain', 'plain', 'custom', 'Vagrantfile', 'bare'];

/** The commands and the situations that the sample has met. */
const met = new Set();

/** `path` is null once the directory is deleted. `paths` has every path that it has had. */
const ownerAt = (workspace, path) => ({ path, paths: [path], repository: workspace.repositoryOf(path) });

const isSession = ({ command }: Line) => specs[command].changes === 'guest';

class Trial {
  /** By lab. A lab that was named outside every project has no owner. */
  owners = new Map();
  /** The labs that an `up` without a name has used, until a command changes the project's main lab. */
  mainLabs = new Set();

  constructor(workspace: Workspace) {
    this.workspace = workspace;
    workspace.onMove = (from, to) => {
      for (const owner of this.owners.values()) {
        if (!owner?.path || !isAtOrBelow(owner.path, from)) continue;
        owner.path = to && join(to, owner.path.slice(from.length));
        owner.paths.push(owner.path);
      }
    };
  }

  check(isTrue: boolean, problem: string): void {
    if (!isTrue) expect.fail(`${problem}\n${this.workspace.story()}\n${this.output}`);
  }

  /** Whether no other project lies between a project's directory and `start`. */
  contains(project: string | null, start: string): boolean {
    const { workspace } = this;
    if (project === null || !workspace.ancestorsOf(start).includes(project)) return false;
    const worksIn =
      workspace.has(`${project}/paddock.yml`) && workspace.read(`${project}/paddock.yml`).includes('workdir');
    const isProject = (path) => {
      if (workspace.has(`${path}/paddock.yml`) || workspace.isWorktree(path)) return true;
      return !worksIn && (workspace.isMainCheckout(path) || workspace.has(`${path}/Vagrantfile`));
    };
    const ancestors = workspace.ancestorsOf(start);
    return !ancestors.slice(0, ancestors.indexOf(project)).some(isProject);
  }

  /** A lab may go only if its project exists nowhere. */
  async purgeMissing(): Promise<void> {
    const line = { command: 'purge', rest: '--missing --yes', effect: 'none' } as const;
    const { json, changed, stderr } = await this.workspace.run({ directory: '../output' }, line);
    this.output = stderr;
    const purged = json.labs.filter(({ outcome }) => outcome === 'purged').map(({ name }) => name);
    for (const name of new Set([...changed, ...purged])) {
      this.check(this.owners.get(name)?.path === null, `lab ${name} is lost, although its project exists`);
      this.owners.delete(name);
      this.mainLabs.delete(name);
    }
    for (const { outcome, reason } of json.labs) met.add(`missing: ${reason ?? outcome}`);
  }

  /** The directories from which a command may search for its project. */
  startsOf({ directory, file }: Selection): string[] {
    if (file === undefined) return [directory];
    const isInProject = this.workspace.findUp(dirname(file), 'paddock.yml', '.git', 'Vagrantfile') !== undefined;
    return isInProject ? [dirname(file)] : [dirname(file), directory];
  }

  namedLabs({ lab, home }: Selection, { command, rest }: Line): string[] {
    const byHome = [...this.workspace.labDirectories()].find(([, path]) => path === home)?.[0];
    const isArgument = ['attach', 'forget', 'clone'].includes(command);
    return [lab, byHome, isArgument ? rest.split(' ')[0] : /^dev\.(\S+)/u.exec(rest)?.[1]].filter(Boolean);
  }

  async run(selection: Selection, line: Line) {
    const { workspace } = this;
    const named = this.namedLabs(selection, line);
    const registered = workspace.registeredLabs();
    // `init` changes the projects, so the rights of the command are those before it.
    const rights = new Map(registered.map((name) => [name, this.isOwner(name, selection)]));
    openStore.mockClear();
    const checkouts = this.startsOf(selection).map((start) => workspace.findUp(start, '.git'));
    const result = await workspace.run(selection, line);
    const homes = openStore.mock.calls.map(([{ layout }]) => workspace.relative(layout.home));
    const { json, before, after, changed, entered, provisioned } = result;
    this.output = result.stderr;
    met.add(line.command);
    this.check(json.reason !== 'internal_error', 'the command has crashed');

    const read = [...workspace.labDirectories()].filter(([, path]) => homes.includes(path)).map(([name]) => name);
    // `list` reports every lab. The history of a lab without a record is read to find its project.
    // A session without a lab looks for one that `up --from` could copy.
    const readsAny =
      line.command === 'list' ||
      (isSession(line) && result.exit !== 0 && /there is no lab yet/u.test(json.message ?? result.stderr));
    const reported = readsAny ? [] : read.filter((name) => registered.includes(name));
    const released = registered.filter((name) => !workspace.registeredLabs().includes(name));
    for (const name of new Set([...reported, ...changed, ...entered, ...provisioned, ...released]))
      if (name in before) this.checkUse(name, { isOwner: rights.get(name), named, isChanged: changed.includes(name) });
    if (json.reason === 'lab_name_required') met.add('a nested repository');
    for (const name of line.effect === 'discards' ? changed.filter((each) => !named.includes(each)) : []) {
      const project = this.owners.get(name)?.path;
      const isOwn = !project || checkouts.some((checkout) => checkout === undefined || isAtOrBelow(project, checkout));
      this.check(isOwn, `the command has discarded data of lab ${name} from a nested repository`);
    }
    this.checkSelection(selection, line, { ...result, named });
    await this.follow(selection, line, { ...result, named, registered });
    if (line.command === 'purge' && result.exit === 0)
      for (const name of changed.filter((each) => each !== 'scratch')) {
        this.check(!(name in after), `purge has left lab ${name}`);
        if (released.includes(name)) met.add('a released name');
      }
    return result;
  }

  isOwner(name: string, selection: Selection): boolean {
    return this.startsOf(selection).some((start) => this.contains(this.owners.get(name)?.path ?? null, start));
  }

  /** No command reads or changes a lab from outside its project, unless the lab was named. */
  checkUse(name: string, { isOwner, named, isChanged }): void {
    if (named.includes(name)) return void met.add('a named lab');
    if (isOwner) met.add('an own lab');
    this.check(isOwner, `the command has ${isChanged ? 'changed' : 'read'} lab ${name} from outside its project`);
  }

  /** A project keeps its main lab, and nothing is selected outside every project. */
  checkSelection(selection: Selection, line: Line, { json, named, exit }): void {
    const { directory, file, home } = selection;
    if (named.some((name) => name !== '.') || home !== undefined || file !== undefined) return;
    if (directory === '../output' && line.effect !== 'none' && line.command !== 'validate') {
      this.check(exit !== 0, 'the command has succeeded outside every project');
      if (json.reason === 'lab_not_selected') met.add('no project');
    }
    if (!['status', 'plan'].includes(line.command) || exit !== 0) return;
    const main = [...this.mainLabs].find((name) =>
      [directory, dirname(directory)].includes(this.owners.get(name)?.path),
    );
    const owner = this.owners.get(main)?.path;
    if (main === undefined || (directory !== owner && directory !== `${owner}/src`)) return;
    this.check(json.lab === main, `the project has selected lab ${json.lab} instead of ${main}`);
    met.add(this.owners.get(main).paths.length > 1 ? 'a moved project' : 'a main lab');
  }

  /** Learns the owner of a lab from the registry, and checks that the command had a reason to choose it. */
  async follow(selection: Selection, line: Line, { json, exit, named, registered, stderr }): Promise<void> {
    const { workspace, owners } = this;
    const now = workspace.registeredLabs();
    for (const name of owners.keys()) if (!now.includes(name)) owners.delete(name);
    if (['attach', 'forget', 'purge', 'import', 'init'].includes(line.command) || named.some((name) => name !== '.'))
      this.mainLabs.clear();
    const starts =
      line.command === 'init' && exit === 0 ? [workspace.relative(dirname(json.file))] : this.startsOf(selection);
    for (const name of now) {
      const { project, identity } = workspace.recordOf(name);
      const [path, owner] = [workspace.relative(project), owners.get(name)];
      const isHere = workspace.has(path) && workspace.identityOf(path) === identity;
      if (!isHere || owner?.path === path) continue;
      if (line.command === 'clone' && !registered.includes(name)) owners.set(name, ownerAt(workspace, path));
      else {
        const mayAssign = line.command === 'attach' || !registered.includes(name);
        this.check(mayAssign, `the command has given lab ${name} to ${path}\n${stderr}`);
        // A lab that was filled through its directory gets its project from its history.
        const isFound = !registered.includes(name) && this.filledByHome.has(name);
        this.check(isFound || starts.some((start) => this.contains(path, start)), `lab ${name} belongs to ${path}`);
        owners.set(name, ownerAt(workspace, path));
      }
    }
    if (selection.home !== undefined) for (const name of named) this.filledByHome.add(name);
    if (line.command === 'up' && exit === 0 && named.length === 0 && selection.home === undefined)
      this.mainLabs.add(await workspace.selectedLab(selection));
  }

  filledByHome = new Set();
}

function draw(pick, { workspace }, { recent, line, number }): [Selection, Line] {
  const [lab, unused] = [pick(['default', ...workspace.registeredLabs()]), `new-${number}`];
  const top = pick(pick([recent, workspace.directories()]));
  const places = ['attach', 'init'].includes(line.command)
    ? [top]
    : [top, top, top, top, top, `${top}/src`, `${top}/src`, '../output'];
  const home = pick([...workspace.labDirectories().values(), 'scratch']);
  const named = pick([{ lab }, { lab }, { lab: unused }, { lab: '.' }, { home }]);
  const file = takesFile(line) && line.command !== 'init' ? pick(pick([[], [], workspace.manifests()])) : undefined;
  const qualifies = line.rest.includes('.LAB');
  return [
    { directory: pick(places), ...(qualifies || pick([{}, {}, {}, named])), isInline: pick([true, false]), file },
    { ...line, rest: line.rest.replace('LAB', lab).replace('NEW', unused) },
  ];
}

/** These situations do not depend on the seed. */
async function prepare(trial: Trial, kind: string): Promise<void> {
  const { workspace } = trial;
  const run = (directory, command) => trial.run({ directory }, lineOf(command));
  await workspace.create('code/shop', kind, true);
  for (const command of ['up', 'snapshot save', 'export'])
    trial.check((await run('code/shop', command)).exit === 0, 'the first lab has failed');
  await workspace.create('code/blog', 'bare', true);
  await workspace.checkOut('worktree', 'code/shop', 'code/a/app');
  for (const directory of ['code/blog', 'code/a/app', '../output'])
    for (const command of ['purge', 'exec', 'status']) await run(directory, command);
  workspace.write('code/a/app/paddock.yml', manifestOf(0, true));
  await run('code/a/app', 'up');
  await workspace.create('code/a/app/vendor', 'bare', true);
  await run('code/a/app/vendor', 'purge');
  await workspace.moveWorktree('code/a/app', 'code/b/app');
  await trial.purgeMissing();
  await workspace.move('code/b/app', 'code/archive/shop');
  await workspace.prune();
  await trial.purgeMissing();
  await workspace.move('code/archive/shop', null);
  await trial.purgeMissing();
  await workspace.checkOut('clone', 'code/shop', 'code/a/app');
  for (const command of ['purge', 'up', 'status', 'purge']) await run('code/a/app', command);
  await run('code/shop', 'up');
  await workspace.move('code/shop', 'code/wiki');
  await trial.purgeMissing();
  await run('code/wiki/src', 'status');
}

const seeds = Array.from({ length: byTier({ quick: 0, release: 5 }) }, (_, index) => seed + index);

test('every command has a line', () => {
  expect(new Set(lines.map(({ command }) => command))).toEqual(new Set(commands.map(({ name }) => name)));
});

test.each(seeds)('a lab is used only in its project or by name with PADDOCK_TEST_SEED=%i', async (each) => {
  const pick = pickerOf(each);
  const workspace = await new Workspace(new World(rig), { pick, kinds, guestCalls }).open(rig.baseImage);
  const trial = new Trial(workspace);
  try {
    await prepare(trial, each % 2 === 0 ? 'workdir' : 'plain');
    const pending = [...lines];
    let recent = [];
    for (let number = 0; pending.length > 0; number += 1) {
      if (number % 4 === 0) recent = await workspace.change();
      if (number % 4 === 0) await trial.purgeMissing();
      if (recent.length === 0) recent = workspace.directories();
      const line = pick([true, false]) ? pending.pop() : pick(frequentLines);
      const { before, after } = await trial.run(...draw(pick, trial, { recent, line, number }));
      // Later commands should find a snapshot to lose.
      for (const lab of Object.keys(after).filter((name) => name !== 'scratch' && !(name in before)))
        await workspace.run({ directory: '.', lab }, lineOf('snapshot save'));
    }
    expect(readdirSync(workspace.at('.paddock-labs'))).not.toContain('.none');
  } finally {
    workspace.world.remove();
  }
});

releaseTest('the sample has every command and every kind of selection', () => {
  const wanted = [
    'an own lab',
    'a named lab',
    'no project',
    'a main lab',
    'a moved project',
    'a nested repository',
    ...['purged', 'still_listed', 'moved', 'unproven'].map((each) => `missing: ${each}`),
    'a released name',
  ];
  expect([...wanted, ...commands.map(({ name }) => name)].filter((each) => !met.has(each))).toEqual([]);
});
