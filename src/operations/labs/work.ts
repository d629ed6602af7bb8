import { plain } from '../implement.ts';

// The commands share no code, and `list` must not wait for that of the others to load.
export const work = plain({
  list: async (_request, context) => (await import('./list.ts')).listLabs(context),
  attach: async (request, context) => (await import('./attach.ts')).attach(request, context),
  forget: async (request, context) => (await import('./attach.ts')).forget(request, context),
  'stop --all-labs': async (request, context) => (await import('./all-labs.ts')).stopAllLabs(request, context),
  'purge --missing': async (request, context) => (await import('./all-labs.ts')).purgeMissingLabs(request, context),
});
