// Tells the user when a project gets a lab, and when a command misses a lab that the user may expect.
import { plainCommand } from '../../core/errors/catalog.ts';
import type { CallName } from '../../core/traits.ts';
import { labRegistry } from '../compose-state.ts';
import type { SelectedLab as Lab } from '../environment.ts';
import { isInPlace, type Labs } from './records.ts';

/** `lab` is the selected lab, and `chosen` the same lab once the command has located and registered it. */
export async function notesOnLabs(labs: Labs, command: CallName, lab: Lab, chosen: Lab): Promise<readonly string[]> {
  const [name, directory] = [lab.name ?? '', lab.project ?? lab.newProject ?? ''];
  const notes: string[] = [];
  if (lab.project === null && chosen.project !== null) {
    const main = labs.mainOf(directory);
    const isKept = main !== undefined && (await labRegistry.contents(main.home)) !== 'nothing';
    const caveat = isKept ? `; without --lab, commands there still use lab ${main.name}` : '';
    notes.push(`created lab ${name} for ${directory}${caveat}`);
  }
  // These two succeed without a lab.
  const isMissing = (command === 'purge' || command === 'destroy') && labs.all.every((each) => each.name !== name);
  if (isMissing && lab.selectedBy === 'name' && !chosen.remote) notes.push(`note: no lab is named ${name}`);
  if (lab.selectedBy !== 'directory' || !['up', 'plan', 'status', 'destroy', 'purge'].includes(command)) return notes;
  if (isMissing && labs.all.length > 0) notes.push('note: this project has no lab. To use another, add --lab NAME');
  if (lab.project && !isInPlace(lab)) notes.push(`note: up takes over lab ${name} from an earlier checkout here`);
  for (const old of labs.abandonedAt(directory)) {
    if (old.identity === lab.identity || (await labRegistry.contents(old.home)) !== 'data') continue;
    notes.push(
      `note: lab ${old.name} belongs to an earlier directory at ${directory}, and may still be running. If this is the same project, run: ${plainCommand(['attach', old.name, directory])}`,
      `note: if you no longer need the data of lab ${old.name}, run: ${plainCommand(['purge', '--lab', old.name])}`,
    );
  }
  return notes;
}
