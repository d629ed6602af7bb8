import type { FaultReport } from '../../core/report/reports.ts';
import { faultLines } from '../../ui/network.ts';
import { vmFaultLines } from '../../ui/status.ts';
import { type Views, withText } from '../render.ts';

const faultsView = withText(({ nodes, network }: FaultReport) => {
  const lines = [...nodes.flatMap(vmFaultLines), ...faultLines(network.faults)];
  return lines.length === 0 ? 'no fault remains' : lines.join('\n');
});

export const views: Views = { 'fault disk': faultsView, 'fault pause': faultsView, 'fault heal': faultsView };
