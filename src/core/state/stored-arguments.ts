// Converts between a request and the part of it that is stored with its operation.
import type { CommandRequest } from '../commands/lines.ts';
import type { CommandArguments, CommandOption } from './model.ts';

/** The field that each stored option stands for. In this order, the state lists the options of a command on nodes. */
const storedFields = {
  '--force': ['force', true],
  '--delete-persistent': ['deletePersistent', true],
  '--restart': ['restart', true],
  '--shares': ['shares', true],
  '--rollback': ['rollback', true],
  '--no-provision': ['provision', false],
  '--no-wait': ['wait', false],
  '--keep-clock': ['keepClock', true],
  '--set-clock': ['setClock', true],
  '--disk-only': ['diskOnly', true],
} as const satisfies Record<CommandOption, readonly [keyof CommandRequest, boolean]>;

const snapshotOptions: readonly CommandOption[] = ['--keep-clock', '--disk-only', '--no-wait'];

export function storedArguments(request: CommandRequest): CommandArguments {
  const { name, scope = null } = request;
  const known = name === undefined ? (Object.keys(storedFields) as CommandOption[]) : snapshotOptions;
  const options = known.filter((option) => request[storedFields[option][0]] === storedFields[option][1]);
  return { whole: scope === null, options, ...(name !== undefined && { snapshot: name }) };
}

export function readStoredOptions(stored: readonly CommandOption[]): CommandRequest {
  return Object.fromEntries(stored.map((option) => storedFields[option]));
}
