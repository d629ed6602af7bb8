import { createRequire } from 'node:module';
import type * as Library from '../../../src/library/public-api.ts';
import { buildCommand } from '../../lab/build-command.ts';

buildCommand();

/** The built library, resolved through the package's `exports`. */
export const paddock: typeof Library = createRequire(import.meta.url)('paddock');
