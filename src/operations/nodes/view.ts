import { commandLine } from '../../core/commands/lines.ts';
import type { DestructionPreview } from '../../engine/lifecycle/destroy.ts';
import { formatCommand } from '../../ui/errors.ts';
import { type FinalOutcome, success } from '../../ui/outcomes.ts';
import { destructionJson, destructionText } from '../../ui/plan.ts';
import { changeView, previewView, type ViewContext, type Views, withText } from '../render.ts';
import type { OptionsOf } from '../specs.ts';

export const views: Views = {
  start: changeView,
  stop: changeView,
  'stop preview': previewView,
  restart: changeView,
  suspend: changeView,
  resume: changeView,
  destroy: changeView,
  'destroy preview': destructionView,
  purge: changeView,
  'purge preview': destructionView,
  unprotect: withText(({ unprotected }, { disk }) => {
    if (disk !== null)
      return `disk ${disk} is ${unprotected.length === 0 ? 'not' : 'no longer'} persistent in the lab's state. If the manifest has persistent: true for it, that setting still applies`;
    return unprotected.length === 0 ? 'no selected node is protected' : `unprotected ${unprotected.join(', ')}`;
  }),
};

function destructionView(
  preview: DestructionPreview,
  request: Partial<OptionsOf<'destroy'>>,
  context: ViewContext,
): FinalOutcome {
  const command = context.command === 'purge' ? 'purge' : 'destroy';
  const view = { command, ...preview } as const;
  const exact = commandLine(command, {
    ...request,
    yes: false,
    dryRun: false,
    expectPlan: preview.planHash,
    scope: request.nodes,
  });
  return success({
    json: destructionJson(view),
    text: destructionText(view, formatCommand(exact, context.commandOptions)),
  });
}
