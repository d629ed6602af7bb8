import { plain } from '../implement.ts';
import { purgeMissingLabs, stopAllLabs } from './all-labs.ts';

export const work = plain({ 'stop --all-labs': stopAllLabs, 'purge --missing': purgeMissingLabs });
