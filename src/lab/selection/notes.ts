// Tells the user when a project gets a lab, and when a command misses a lab that the user may expect.
import { nearestName } from '../../core/base/text.ts';
import type { Traits } from '../../core/commands/traits.ts';
import { plainCommand } from '../../core/errors/catalog.ts';
import { didYouMean } from '../../core/errors/hints.ts';
import { labRegistry } from '../compose-state.ts';
import type { SelectedLab as Lab } from '../environment.ts';
import { isInPlace, type Labs } from './records.ts';

const attach = (name: string, directory: string): string => plainCommand(['attach', name, directory]);

/** `lab` is the selected lab, and `chosen` the same lab once the command has located and registered it. */
export async function notesOnLabs(labs: Labs, command: Traits, lab: Lab, chosen: Lab): Promise<readonly string[]> {
  const [name, directory] = [lab.name ?? '', lab.project ?? lab.newProject ?? ''];
  const notes: string[] = [];
  if (lab.project === null && chosen.project !== null) {
    const main = labs.mainOf(directory);
    const isKept = main !== undefined && (await labRegistry.contents(main.home)) !== 'nothing';
    const caveat = isKept ? `; without --lab, commands there still use lab ${main.name}` : '';
    notes.push(`created lab ${name} for ${directory}${caveat}`);
  }
  const names = labs.all.map((each) => each.name);
  const { pointsOut, lab: need } = command;
  const isMissing = pointsOut === 'missing lab' && !names.includes(name) && !chosen.remote;
  if (isMissing && lab.selectedBy === 'name')
    notes.push(`note: no lab is named ${name}${didYouMean(nearestName(name, names))}`);
  if (lab.selectedBy !== 'directory' || need === 'unused') return notes;
  const [other] = lab.project === null ? labs.at(directory).filter(isInPlace) : [];
  if (other !== undefined)
    notes.push(
      `note: this project has no main lab. To use its lab ${other.name}, run: ${attach(other.name, directory)}`,
    );
  else if (isMissing && names.length > 0) notes.push('note: this project has no lab. To use another, add --lab NAME');
  if (lab.project !== null && pointsOut === undefined) return notes;
  for (const old of labs.at(directory)) {
    if (isInPlace(old) || old.name === name || (await labRegistry.contents(old.home)) === 'nothing') continue;
    notes.push(
      `note: lab ${old.name} belongs to an earlier directory at ${directory}, and may still be running. If this is the same project, run: ${attach(old.name, directory)}`,
      `note: if you no longer need the data of lab ${old.name}, run: ${plainCommand(['purge', '--lab', old.name])}`,
    );
  }
  return notes;
}
