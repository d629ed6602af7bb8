// Draws and shrinks sequences. Both consult only the model, so no real command is spent on one that does not apply.
import { isDeepStrictEqual } from 'node:util';
import fc from 'fast-check';
import { type Command, commandKinds, predict } from './commands.ts';
import { initialModel, labNames } from './model.ts';

const sequenceLength = 40;
const focusFactor = 6;
const maxAttempts = 12;
/** One draw in this many may leave the model unchanged, as a refusal does. */
const idleOdds = 6;

export class Sequences extends fc.Arbitrary<readonly Command[]> {
  /**
   * Swarm testing: each sequence concentrates on a few features, and most commands stay with the lab of the previous one.
   * A fault that takes several particular commands is then much likelier than with even odds.
   */
  generate(random: fc.Random) {
    const pick = (values) => values[random.nextInt(0, Math.max(0, values.length - 1))];
    const features = Object.values(commandKinds).flatMap(({ feature, weight }) => Array(weight).fill(feature));
    const focus = new Set([null]);
    for (const count = pick([2, 3, 3, 4]); focus.size <= count; ) focus.add(pick(features));
    const kinds = Object.entries(commandKinds).flatMap(([kind, { feature, weight }]) =>
      Array(weight * (focus.has(feature) ? focusFactor : pick([0, 0, 0, 1]))).fill(kind),
    );
    const labChanges = pick([[false], [false, false, true]]);
    const fixed = pick([{}, { nodes: 1 }, { nodes: 1 }]);
    const commands = [];
    let model = initialModel();
    let [lab] = labNames;
    while (commands.length < sequenceLength) {
      const kind = commands.length === 0 ? 'up' : pick(kinds);
      const changesLab = pick(labChanges);
      const drawn = drawCommand(model, { kind, fixed: changesLab ? fixed : { ...fixed, lab }, pick });
      if (drawn === null) continue;
      const { command, prediction } = drawn;
      commands.push(command);
      model = prediction.after;
      if (changesLab) lab = command.to ?? command.lab ?? lab;
    }
    return new fc.Value(commands, undefined);
  }

  canShrinkWithoutContext(value: unknown) {
    return Array.isArray(value);
  }

  shrink(commands: readonly Command[], position = { size: Math.ceil(commands.length / 2), end: commands.length }) {
    return fc.stream(removals(commands, position));
  }
}

/** Tries several arguments, so that a command with many preconditions keeps its weight. */
function drawCommand(model, { kind, fixed, pick }) {
  const mayBeIdle = pick([...Array(idleOdds).keys()]) === 0;
  for (let attempt = 0; attempt < maxAttempts; attempt += 1) {
    const command = { kind };
    for (const [name, values] of Object.entries(commandKinds[kind].choices(model)))
      command[name] = fixed[name] ?? pick(values);
    const prediction = predict(model, command);
    if (prediction !== null && (mayBeIdle || !isDeepStrictEqual({ ...prediction.after, runs: model.runs }, model)))
      return { command, prediction };
  }
  return null;
}

/** Removes ever smaller ranges, from the end. After a success, the search continues from the same position. */
function* removals(commands: readonly Command[], position) {
  for (let { size, end } = position; size > 0; size = Math.floor(size / 2), end = commands.length) {
    for (; end > 0; end -= size) {
      const start = Math.max(0, end - size);
      yield new fc.Value(applicable(commands.toSpliced(start, end - start)), { size, end: start });
    }
  }
}

function applicable(commands: readonly Command[]): readonly Command[] {
  let model = initialModel();
  return commands.filter((command) => {
    const prediction = predict(model, command);
    model = prediction?.after ?? model;
    return prediction !== null;
  });
}
