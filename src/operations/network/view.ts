import { faultLines, networkStatusOutput } from '../../ui/network.ts';
import { success } from '../../ui/outcomes.ts';
import type { ResultOf } from '../call.ts';
import { type Views, withText } from '../render.ts';

const faultsView = withText(({ faults }: ResultOf<'network heal'>) =>
  faults.length === 0 ? 'no fault remains on the network' : faultLines(faults).join('\n'),
);

export const views: Views = {
  'network status': (status, _request, { commandOptions }) => success(networkStatusOutput(status, commandOptions)),
  'network partition': faultsView,
  'network delay': faultsView,
  'network heal': faultsView,
};
