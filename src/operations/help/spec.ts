// The operations that describe Paddock itself.
import { clientQuery, defineOperation, text } from '../define.ts';

export const helpSpecs = {
  explain: defineOperation(clientQuery, {
    summary: 'Explain an error, warning, label or manifest variable',
    arguments: { name: text('name', 'Code, label or variable; omit it to list all names') },
    examples: ['paddock explain', 'paddock explain nodes_removed', 'paddock explain vm_mem', 'paddock explain reload'],
  }),
  version: defineOperation(clientQuery, {
    summary: 'Print the version',
    examples: ['paddock version --json'],
  }),
};
