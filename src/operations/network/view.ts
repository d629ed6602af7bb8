import { faultLines, networkStatusOutput } from '../../ui/network.ts';
import { success } from '../../ui/outcomes.ts';
import type { ResultOf } from '../call.ts';
import { hostChangeView, keepingLabName } from '../host-change-view.ts';
import { type FailureViews, type Views, withText } from '../render.ts';
import { isStdout } from './spec.ts';

const faultsView = withText(({ faults }: ResultOf<'network heal'>) =>
  faults.length === 0 ? 'no fault remains on the network' : faultLines(faults).join('\n'),
);

export const views: Views = {
  'network status': (status, _request, { commandOptions }) => success(networkStatusOutput(status, commandOptions)),
  'network connect': hostChangeView,
  'network disconnect': hostChangeView,
  'network install': hostChangeView,
  'network uninstall': hostChangeView,
  'network partition': faultsView,
  'network delay': faultsView,
  'network heal': faultsView,
  'network capture'(captured, { write: file }) {
    const { frames, dropped } = captured;
    const cause = dropped === 0 ? '' : ' because the reader was too slow';
    const summary = `${frames} ${frames === 1 ? 'frame' : 'frames'} captured, ${dropped} dropped${cause}`;
    return success({ json: { file, ...captured }, text: isStdout(file) ? summary : `${String(file)}: ${summary}` });
  },
};

export const failureViews: FailureViews = {
  'network connect': keepingLabName,
  'network disconnect': keepingLabName,
  'network install': keepingLabName,
  'network uninstall': keepingLabName,
};
