import { plainCommand } from '../../src/core/errors/catalog.ts';
import { describeWarning } from '../../src/core/warnings/catalog.ts';

/** The message of a warning, with commands that select no lab. */
export const warningText = (warning) => describeWarning(warning, plainCommand).message;

export const warningTexts = (warnings) => warnings?.map(warningText);

export const warningReasons = (warnings) => warnings?.map(({ reason }) => reason);
