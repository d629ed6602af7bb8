// Calls an operation and renders its result, in the same way for the CLI and the library.
import type { ManifestOptions } from '../core/manifest/loaded.ts';
import { keepingLab } from '../lab/selection/selection.ts';
import { failedOutcome, type FinalOutcome, success, type SuggestionContext } from '../ui/outcomes.ts';
import { type OperationName, operations, type RequestOf, type ResultOf } from './call.ts';
import type { Caller, FailureView, FailureViews, View, ViewContext, Views } from './render.ts';
import { completeRequest, type Family, specs } from './specs.ts';

const families: Record<Family, () => Promise<{ readonly views: Views; readonly failureViews?: FailureViews }>> = {
  access: () => import('./access/view.ts'),
  apply: () => import('./apply/view.ts'),
  copies: () => import('./copies/view.ts'),
  disk: () => import('./disk/view.ts'),
  fault: () => import('./fault/view.ts'),
  help: () => import('./help/view.ts'),
  host: () => import('./host/view.ts'),
  image: () => import('./image/view.ts'),
  init: () => import('./init/view.ts'),
  inspect: () => import('./inspect/view.ts'),
  labs: () => import('./labs/view.ts'),
  network: () => import('./network/view.ts'),
  nodes: () => import('./nodes/view.ts'),
  snapshot: () => import('./snapshot/view.ts'),
};

/** With `dryRun`, calls the operation's preview if it has one. */
export async function perform<Name extends OperationName>(
  command: Name,
  request: RequestOf<NoInfer<Name>>,
  caller: Caller,
): Promise<FinalOutcome> {
  const isPreview = specs[command].fields['dryRun']?.selects === 'preview' && Reflect.get(request, 'dryRun') === true;
  const name = (isPreview ? `${command} preview` : command) as Name;
  const result = await operations[name](request, caller);
  const context = viewContext(command, caller);
  if (result.ok) return render(name, result.value, request, context);
  const view: FailureView<Name> | undefined = (await families[specs[name].family]()).failureViews?.[name];
  return view?.(failedOutcome(result), completeRequest(name, request as never), context) ?? failedOutcome(result);
}

async function render<Name extends OperationName>(
  name: Name,
  result: ResultOf<Name>,
  request: RequestOf<NoInfer<Name>>,
  context: ViewContext,
): Promise<FinalOutcome> {
  const view: View<Name> | undefined = (await families[specs[name].family]()).views[name];
  return (
    view?.(result, completeRequest(name, request as never), context as never) ?? success({ json: result, text: '' })
  );
}

function viewContext(command: OperationName, caller: Caller): ViewContext {
  const findNodeNames = async (): Promise<readonly string[]> => {
    const names = await operations['node names']({}, caller);
    return names.ok ? names.value : [];
  };
  return { ...caller, command, findNodeNames, ...suggestionContext(caller) };
}

export function suggestionContext(caller: Caller): SuggestionContext {
  return { commandOptions: caller.commandOptions, findManifest: () => suggestedManifest(caller) };
}

/** Returns the manifest and the image that a suggested command must name. */
async function suggestedManifest(caller: Caller): Promise<ManifestOptions> {
  const path = await operations['manifest path']({}, caller);
  return path.ok ? { ...path.value, ...(await keepingLab(path.value.file, caller)) } : { file: null };
}
