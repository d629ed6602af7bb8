// Draws and shrinks sequences. Both consult only the model, so no real command is spent on one that does not apply.
import fc from 'fast-check';
import { type Command, commandKinds, predict } from './commands.ts';
import { initialModel, labNames } from './model.ts';

const sequenceLength = 40;
const maxAttempts = 12;
/** Refusals change nothing, so only one draw in this many may be one. */
const refusalOdds = 5;

export class Sequences extends fc.Arbitrary<readonly Command[]> {
  /**
   * Swarm testing: each sequence leaves out some kinds of command and favors others. Most commands stay with the lab of
   * the previous one. A fault that takes several particular commands is then much likelier than with even odds.
   */
  generate(random: fc.Random) {
    const pick = (values) => values[random.nextInt(0, Math.max(0, values.length - 1))];
    const kinds = Object.entries(commandKinds).flatMap(([kind, { weight }]) =>
      Array(weight * pick(kind === 'up' ? [1, 2] : [0, 1, 3])).fill(kind),
    );
    const commands = [];
    let model = initialModel();
    let [lab] = labNames;
    while (commands.length < sequenceLength) {
      const kind = commands.length === 0 ? 'up' : pick(kinds);
      const drawn = drawCommand(model, { kind, lab, pick });
      if (drawn === null) continue;
      const { command, prediction } = drawn;
      commands.push(command);
      model = prediction.after;
      lab = pick([command.lab, command.to ?? command.lab]) ?? lab;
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
function drawCommand(model, { kind, lab, pick }) {
  const mayBeRefused = pick([...Array(refusalOdds).keys()]) === 0;
  const mayChangeLab = pick([false, false, false, true]);
  for (let attempt = 0; attempt < maxAttempts; attempt += 1) {
    const command = { kind };
    for (const [name, values] of Object.entries(commandKinds[kind].choices(model)))
      command[name] = name === 'lab' && !mayChangeLab && attempt < maxAttempts / 2 ? lab : pick(values);
    const prediction = predict(model, command);
    if (prediction !== null && (mayBeRefused || prediction.refusals.length === 0)) return { command, prediction };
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
