import { plain } from '../implement.ts';
import { init } from './init.ts';

export const work = plain({
  init,
  'dev defaults': async (_request, context) => (await import('./dev.ts')).findDefaults(context),
});
