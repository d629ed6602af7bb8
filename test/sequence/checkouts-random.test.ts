// Runs every command among repositories, clones and worktrees that are created, moved and deleted in between.
import { dirname, resolve } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { commands } from '../../src/cli/command-table.ts';
import * as ssh from '../../src/host/ssh/guest.ts';
import { seed } from '../setup/sampling.ts';
import { byTier } from '../setup/tiers.ts';
import { CheckoutModel, definitionsOf, nodesOf } from './checkout-model.ts';
import { openRig } from './run-sequence.ts';
import { frequentLines, type Line, lineOf, lines } from './selection-lines.ts';
import { manifestOf, pickerOf, recordGuestCalls, type Selection, takesFile, Workspace } from './workspace.ts';
import { World } from './world.ts';

const rig = await openRig();
afterAll(rig.close);
const guestCalls = recordGuestCalls(ssh, rig.host);

const kinds = ['workdir', 'workdir', 'workdir', 'plain', 'Vagrantfile', 'bare', 'bare'];
const isGuarded = ({ effect }: Line) => ['discards', 'applies', 'provisions'].includes(effect);
const effectOf = (words: string) => lines.find(({ command }) => `${words} `.startsWith(`${command} `))?.effect;

/** The commands and the situations that the sample has met. */
const met = new Set();

class Trial {
  constructor(workspace: Workspace) {
    this.workspace = workspace;
    this.model = new CheckoutModel(workspace);
  }

  check(isTrue: boolean, problem: string): void {
    if (!isTrue) expect.fail(`${problem}\n${this.workspace.story()}\n${this.output}`);
  }

  async run(selection: Selection, line: Line) {
    const { workspace, model } = this;
    const caller = {
      project: model.projectOf(selection.directory),
      ofFile: selection.file === undefined ? null : model.projectOf(dirname(selection.file)),
      named: await this.namedLab(selection, line),
    };
    const result = await workspace.run(selection, line);
    this.output = result.stderr;
    met.add(line.command);
    this.check(result.json.reason !== 'internal_error', 'the command has crashed');
    this.checkOtherLabs(caller, line, result);
    if (caller.named === null && line.effect !== 'none') this.checkOwnLabs(caller, result);
    // The messages of `init` are about the manifest that it has written.
    const written = line.command === 'init' && result.exit === 0 && { file: workspace.relative(result.json.file) };
    const selected = caller.named ?? result.json.lab ?? (await workspace.selectedLab({ ...selection, ...written }));
    this.followNames(selection, line, { ...result, selected });
    model.followCommand(selection, line, result);
    if (line.effect !== 'none') this.checkSelection(caller, line, { ...result, selected });
    await this.checkSuggestions({ selection, caller, selected }, result);
    return result;
  }

  async namedLab(selection: Selection, { rest }: Line): Promise<string | null> {
    if (selection.home !== undefined || (selection.lab ?? '.') !== '.') return this.workspace.selectedLab(selection);
    const name = /\bdev\.(\S+)/u.exec(rest)?.[1] ?? null;
    // After `--`, the word is a program unless that lab has the node.
    const nodes = nodesOf(this.workspace.observe()[name]).filter(({ phase }) => phase !== 'destroyed');
    return rest.startsWith('--') && !nodes.some((node) => node.name === 'dev') ? null : name;
  }

  /** No command discards, reconfigures or provisions a checkout lab from another project, unless it names the lab. */
  checkOtherLabs({ project, ofFile, named }, line: Line, { before, after, changed, provisioned }): void {
    const { model } = this;
    for (const name of Object.keys(before).filter((each) => model.isProtected(each) && before[each].data.length > 0)) {
      if (!model.isForeign(name, project ?? ofFile)) continue;
      if (name === named && changed.includes(name)) met.add('a change to a named lab');
      // The lab's own manifest may be applied from anywhere.
      const hasOwnFile = ofFile !== null && !model.isForeign(name, ofFile) && line.effect !== 'discards';
      if (name === named) continue;
      const isLost = before[name].data.some((file) => !after[name]?.data.includes(file));
      this.check(!isLost, `another project has discarded data of lab ${name}`);
      if (hasOwnFile) continue;
      this.check(
        definitionsOf(before[name]) === definitionsOf(after[name]),
        `another project has reconfigured lab ${name}`,
      );
      this.check(!provisioned.includes(name), `another project has provisioned lab ${name}`);
      this.check(!isGuarded(line) || !changed.includes(name), `another project has changed lab ${name}`);
    }
  }

  /** The owner is never refused. */
  checkOwnLabs({ project, ofFile }, { json, changed, stderr }): void {
    const owned = [...this.model.labs.keys()].filter((name) => this.model.mustAdmit(name, project));
    if (owned.some((name) => changed.includes(name))) met.add('a change by the owner');
    if (ofFile !== null && ofFile !== project) return;
    for (const name of owned)
      this.check(!stderr.includes(`lab ${name} belongs to /`), `lab ${name} is called foreign in its own project`);
    const refused = json.reason === 'lab_of_other_project' ? /^lab (\S+)/u.exec(json.message)[1] : null;
    this.check(!owned.includes(refused), `the owner of lab ${refused} was refused`);
  }

  checkSelection({ project, ofFile, named }, line: Line, { selected, exit, json, stderr, before, after }): void {
    const { model } = this;
    if (named !== null || ofFile !== null || project === null || selected === null) return;
    const isForeign = model.isForeign(selected, project) && after[selected]?.data.length > 0;
    if (model.hasWorkdir(project)) {
      this.check(!isForeign, `a project with workdir has fallen back to lab ${selected}`);
      if (line.command === 'up' && exit === 0 && before[selected] === undefined) met.add('an own lab');
    }
    const owned = [...model.labs.keys()].filter((name) => model.mustAdmit(name, project) && before[name]?.data.length);
    const isOwn = model.labs.has(selected) && !model.isForeign(selected, project);
    this.check(owned.length === 0 || isOwn || selected !== 'default', `the project has lost lab ${owned[0]}`);
    if (!isForeign || !model.isProtected(selected)) return;
    if (json.reason === 'lab_of_other_project') met.add(`a refusal of a command that ${line.effect}`);
    this.check(!isGuarded(line) || exit !== 0, `the command was not refused on lab ${selected}`);
    if (exit !== 0 || !model.labs.get(selected).share) return;
    this.check(/^warning: .*\blab /mu.test(stderr), `the command has used lab ${selected} without a warning`);
    met.add('a warning');
  }

  /** Follows the commands that report which lab they have given to a project, or taken from it. */
  followNames(selection: Selection, { command, rest }: Line, { exit, json, selected }): void {
    const { model, workspace } = this;
    if (exit !== 0) return;
    if (command === 'init' && json.lab !== undefined) model.assign(json.lab, workspace.relative(dirname(json.file)));
    if (command === 'attach') for (const name of [json.lab, ...json.moved]) model.assign(name, selection.directory);
    if (command === 'forget') model.labs.delete(json.lab);
    if (command === 'clone') model.copy(rest.split(' ')[0], selection.home === undefined ? selected : null);
  }

  /** A suggestion is pasted in the same directory, without the variables of the command that printed it. */
  async checkSuggestions({ selection, caller, selected }, result): Promise<void> {
    const { model, workspace } = this;
    for (const { words, context } of suggestionsOf(result)) {
      const option = (flag) => new RegExp(`(?:^| )${flag} (\\S+)`, 'u').exec(words)?.[1];
      const path = (flag) => option(flag) && workspace.relative(resolve(workspace.at(directory), option(flag)));
      const { directory } = selection;
      const command = words.replace(/^(?:--(?:lab|home) \S+ )+/u, '');
      if (effectOf(command) === undefined || (effectOf(command) === 'none' && !command.startsWith('init'))) continue;
      const pasted = { directory, lab: option('--lab'), home: path('--home'), file: path('-f') };
      const lab = await workspace.selectedLab(pasted);
      met.add('a suggestion');
      if (selection.isInline && caller.named !== null) met.add('a suggestion after a variable');
      const project = pasted.file === undefined ? caller.project : model.projectOf(dirname(pasted.file));
      const isForeign = model.isForeign(lab, project) && result.after[lab]?.data.length > 0;
      // The model has no owner for a default lab that only `init` has claimed, or for an imported lab.
      const mayBeForeign = !model.labs.get(selected)?.owners.has(project) || model.labs.get(selected).isDisputed;
      const isSeparate = /^up\b/u.test(command) && pasted.lab !== undefined && lab !== selected && mayBeForeign;
      if (isSeparate) this.check(!isForeign, `paddock ${words} selects lab ${lab}`);
      // `init` chooses a lab itself, and no lab was selected if the name is unknown.
      if (isSeparate || command.startsWith('init') || selected === null || lab === null) continue;
      const isMentioned = pasted.lab !== undefined && new RegExp(`\\blab ${lab}\\b(?!$)`, 'u').test(context);
      const isUnknown = caller.named !== null && selection.home === undefined && !model.labs.has(selected);
      this.check(lab === selected || isMentioned || isUnknown, `paddock ${words} selects ${lab}, not ${selected}`);
    }
  }
}

/** Each suggested command, without the program's name, and the prose around it. */
function suggestionsOf({ json, stderr }) {
  const quoted = /(?<![\w./-])paddock ((?:[^\s",]| (?!(?:to|and|or|in|first|instead|again|there)\b))+)/gu;
  const prose = (text) => text.replaceAll(quoted, '');
  const sentences = (message, context) => message.split(/\. (?=[A-Z])|\n/u).map((text) => ({ text, context }));
  const inJson = (value, isAdvice = false) => {
    if (typeof value === 'string') return isAdvice ? [value] : [];
    const isAdviceKey = (key) => isAdvice || ['next', 'warnings', 'warningDetails'].includes(key);
    return Object.entries(value ?? {}).flatMap(([key, each]) => inJson(each, isAdviceKey(key)));
  };
  const listed = inJson(json).flatMap((message) => sentences(message, prose(`${message}\n${stderr}`)));
  const printed = stderr.split(/\n(?!\s*(?:next|or|then): )/u).flatMap((message) => sentences(message, prose(message)));
  return [...listed, ...printed].flatMap(({ text, context }) =>
    [...text.matchAll(quoted)].map(([, words]) => ({ words: words.replace(/(?<! )\.$/u, ''), context })),
  );
}

function draw(pick, { workspace, model }, { recent, line, number }): [Selection, Line] {
  const [lab, unused] = [pick(['default', ...model.labs.keys()].filter((name) => name !== 'scratch')), `new-${number}`];
  const top = pick(pick([recent, workspace.directories()]));
  const places = line.command === 'attach' ? [top] : [top, top, top, top, top, `${top}/src`, `${top}/src`, '../output'];
  // A lab that is filled through its directory has no recorded project.
  const filled = Object.entries(workspace.observe()).filter(([, { data }]) => data.length > 0);
  const home = pick([...filled.map(([name]) => workspace.labDirectories().get(name)), 'scratch']);
  const named = pick([{ lab }, { lab }, { lab: unused }, { lab: '.' }, { home }]);
  const file = takesFile(line) && line.command !== 'init' ? pick(pick([[], [], [], workspace.manifests()])) : undefined;
  const qualifies = line.rest.includes('.LAB');
  return [
    { directory: pick(places), ...(qualifies || pick([{}, {}, {}, named])), isInline: pick([true, false]), file },
    { ...line, rest: line.rest.replace('LAB', lab).replace('NEW', unused) },
  ];
}

/** The seeds take turns at the origin of the first lab. Unless its manifest is committed, that lab is `default`. */
const firstLabOf = (each: number) => ['home', 'init --share', 'init --share', 'init --share', 'committed'][each % 5];

async function createFirstLab(trial: Trial, each: number): Promise<void> {
  const { workspace } = trial;
  const origin = firstLabOf(each);
  await workspace.create('code/shop', origin === 'committed' ? 'workdir' : 'bare', true);
  if (origin === 'home') workspace.write('paddock.yml', manifestOf(0, false));
  if (origin === 'init --share') {
    await trial.run(
      { directory: 'code/shop' },
      lines.find(({ rest }) => rest.startsWith('--share ')),
    );
    workspace.write('code/shop/paddock.yml', manifestOf(each % 3, true));
  }
  const directory = origin === 'home' ? '.' : 'code/shop';
  for (const command of ['up', 'snapshot save', 'export'])
    trial.check((await trial.run({ directory }, lineOf(command))).exit === 0, 'the first lab has failed');
}

const seeds = Array.from({ length: byTier({ default: 1, release: 5, full: 100 }) }, (_, index) => seed + index);

test('every command has a line', () => {
  expect(new Set(lines.map(({ command }) => command))).toEqual(new Set(commands.map(({ name }) => name)));
});

test.each(seeds)("a checkout's lab stays with that checkout with PADDOCK_TEST_SEED=%i", async (each) => {
  const pick = pickerOf(each);
  const workspace = await new Workspace(new World(rig), { pick, kinds, guestCalls }).open(rig.baseImage);
  const trial = new Trial(workspace);
  try {
    await createFirstLab(trial, each);
    await workspace.create('code/blog', 'bare', true);
    await workspace.create('code/a/app', 'workdir', true);
    // These situations do not depend on the seed.
    await trial.run({ directory: 'code/a/app' }, lineOf('up'));
    for (const command of ['purge', 'reload', 'provision', 'status'])
      await trial.run({ directory: 'code/blog' }, lineOf(command));
    // Any five consecutive seeds have every line.
    const pending = lines.filter((_, index) => index % 5 === each % 5);
    let recent = [];
    for (let number = 0; pending.length > 0; number += 1) {
      if (number % 3 === 0) recent = await workspace.change();
      if (recent.length === 0) recent = workspace.directories();
      trial.model.followChange();
      const line = pick([true, false, false]) ? pending.pop() : pick(frequentLines);
      const { json, before, after } = await trial.run(...draw(pick, trial, { recent, line, number }));
      // Later commands should find a snapshot to lose, and a checkout lab to fall back to.
      for (const lab of Object.keys(after).filter((name) => name !== 'scratch' && !(name in before)))
        await trial.run({ directory: '.', lab }, lineOf('snapshot save'));
      if (!(after.default?.data.length > 0) && pick([true, false]))
        await trial.run({ directory: pick(workspace.directories()), lab: 'default' }, lineOf('up'));
      if (json.reason === 'project_moved') {
        const [, , lab, path] = json.next[0].split(' ');
        await trial.run({ directory: workspace.relative(path) }, { ...lineOf('attach'), rest: lab });
      }
    }
  } finally {
    workspace.world.remove();
  }
});

test('the sample has refusals, warnings, own labs and suggestions', () => {
  const wanted = ['an own lab', 'a suggestion'];
  if (seeds.some((each) => firstLabOf(each) === 'init --share'))
    wanted.push(
      'a warning',
      ...['discards', 'applies', 'provisions'].map((each) => `a refusal of a command that ${each}`),
    );
  if (seeds.length >= 5) {
    wanted.push('a change by the owner', 'a change to a named lab', 'a suggestion after a variable');
    wanted.push(...commands.map(({ name }) => name));
  }
  expect(wanted.filter((each) => !met.has(each))).toEqual([]);
});
