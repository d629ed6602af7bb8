// Copies, renames and deletes three projects between commands. The model knows each directory as an object, and learns
// of changes from the disk files. It never reads the registry or the history, on which Paddock bases its decision.
import fc from 'fast-check';
import { afterAll, expect, test } from 'vitest';
import { isFull, seed } from '../setup/sampling.ts';
import { manifest, openProjects, persistentDisk } from './projects.ts';
import { openRig } from './run-sequence.ts';

const rig = await openRig();
afterAll(rig.close);

const paths = ['one', 'two', 'three', 'four', 'five'];
const changes = ['copy', 'rename', 'rename', 'delete', 'worktree', 'new', 'vagrant', 'replace', 'check out again'];
const creations = ['up', 'up --lab .'];
const discards = ['destroy --yes', 'purge --yes', 'recreate --yes', 'reload -f disk.yml'];

const step = fc.record({
  change: fc.constantFrom(...changes, ...changes.map(() => null)),
  subject: fc.nat(59),
  target: fc.nat(59),
  caller: fc.nat(59),
  place: fc.constantFrom('', '', '', '', '', '/src', '/src', 'outside'),
  line: fc.constantFrom(...creations, ...discards, ...discards, 'purge --yes --lab .', 'status'),
});

class Model {
  directories = [];
  /** By lab: the title of its manifest, and its owners with their number of moves when they filled it. */
  labs = {};
  log = [];

  constructor(projects) {
    this.projects = projects;
  }

  pick(number) {
    return this.directories[number % this.directories.length];
  }

  /** A directory without a title has only a Vagrantfile. */
  async create(path, title) {
    this.log.push(`create ${path} with ${title ?? 'a Vagrantfile'}`);
    this.directories.push({ path, title, moves: 0 });
    if (title === null) return this.projects.write(`${path}/Vagrantfile`, '');
    await this.projects.write(`${path}/paddock.yml`, manifest(title));
    await this.projects.write(`${path}/disk.yml`, manifest(title, { vm_disks: [persistentDisk] }));
  }

  /** A null `to` deletes the directory. Its worktrees go with it. */
  async move(from, to) {
    this.log.push(to === null ? `rm -r ${from}` : `mv ${from} ${to}`);
    await (to === null ? this.projects.remove(from) : this.projects.move(from, to));
    for (const each of this.directories.filter(({ path }) => `${path}/`.startsWith(`${from}/`))) {
      each.moves += 1;
      each.path = to === null ? null : each.path.replace(from, to);
    }
    this.directories = this.directories.filter(({ path }) => path !== null);
  }

  async change({ change, subject, target }) {
    const { path, title } = this.pick(subject);
    const isFree = (candidate) => this.directories.every((each) => each.path !== candidate);
    const free = paths.filter(isFree);
    const to = free[target % free.length];
    const newTitle = `project ${this.log.length}`;
    if (change === 'check out again' || (change === 'delete' && free.length < 3)) await this.move(path, null);
    if (change === 'check out again') await this.create(path, title);
    if (change === 'worktree' && title !== null && isFree(`${path}/tree`)) await this.create(`${path}/tree`, title);
    if (to === undefined) return;
    if (change === 'rename' || change === 'replace') await this.move(path, to);
    if (change === 'replace') await this.create(path, newTitle);
    if (change === 'copy') await this.create(to, title);
    if (change === 'new') await this.create(to, newTitle);
    if (change === 'vagrant') await this.create(to, null);
  }

  /** A directory outside every project is null. */
  mayChange(caller, name) {
    if (caller === null) return name === 'default';
    const { owners, title } = this.labs[name];
    const hasGone = [...owners].some(([owner, moves]) => owner.moves > moves);
    return owners.has(caller) || (hasGone && caller.title === title);
  }

  /** Returns the outcome, for the statistics. */
  async command(caller, place, line) {
    const before = this.projects.data();
    const directory = caller === null ? '.' : caller.path + place;
    const result = await this.projects.run(directory, line);
    this.log.push(`in ${directory}: paddock ${line} -> ${result.reason ?? result.exit}`);
    const story = this.log.join('\n');
    expect(result.reason, story).not.toBe('internal_error');
    const after = this.projects.data();
    const changed = Object.keys(before).filter((name) => String(before[name]) !== String(after[name]));
    for (const name of changed) expect(this.mayChange(caller, name), `${story}\nchanged lab ${name}`).toBe(true);
    for (const name of Object.keys(after).filter((each) => !(each in before))) this.fill(name, caller);
    if (result.reason === 'project_moved') expect((await this.projects.run(directory, result.next[0])).exit).toBe(0);
    if (result.reason !== 'lab_of_other_project') return changed.length > 0 ? 'changed' : 'other';

    expect([after, caller === null, line.includes('--lab .')], story).toEqual([before, false, false]);
    const { owners } = this.labs[/^lab (\S+)/u.exec(result.message)[1]];
    const isUndisputed = owners.size === 1 && owners.get(caller) === caller.moves;
    expect(isUndisputed, `${story}\nrefused the owner`).toBe(false);
    return 'refused';
  }

  /** The empty default lab goes to the project that fills it. A named lab also stays with its earlier project. */
  fill(name, caller) {
    const owners = new Map(name === 'default' ? [] : this.labs[name]?.owners);
    if (!owners.has(caller)) owners.set(caller, caller.moves);
    this.labs[name] = { owners, title: caller.title };
  }
}

const seeds = Array.from({ length: isFull ? 30 : 3 }, (_, index) => seed + index);

test(`no command changes another project's data without a selection (seeds from ${seed})`, {
  timeout: 900_000,
}, async () => {
  const outcomes = new Set();
  for (const each of seeds) {
    const model = new Model(await openProjects(rig));
    model.log.push(`PADDOCK_TEST_SEED=${each}`);
    for (const path of paths.slice(0, 3)) await model.create(path, path);
    for (const drawn of fc.sample(step, { seed: each, numRuns: 20, unbiased: true })) {
      // Projects without a lab reach the default lab, so it should have data to lose.
      if (!('default' in model.projects.data())) await model.command(model.pick(drawn.subject), '', 'up');
      await model.change(drawn);
      const caller = drawn.place === 'outside' ? null : model.pick(drawn.caller);
      outcomes.add(await model.command(caller, drawn.place, drawn.line));
    }
    model.projects.close();
  }
  expect(outcomes).toEqual(new Set(['changed', 'refused', 'other']));
});
