import { explainText } from '../../ui/explain.ts';
import { success } from '../../ui/outcomes.ts';
import { type Views, withText } from '../render.ts';

export const views: Views = {
  explain(result) {
    if ('explanation' in result) return success({ json: result.explanation, text: explainText(result.explanation) });
    const lists = Object.entries(result.topics).map(([kind, names]) => [`${kind}:`, ...names].join('\n'));
    return success({ json: result.topics, text: lists.join('\n\n') });
  },
  version: withText(({ version }) => version),
};
