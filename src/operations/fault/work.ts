import type { DiskFault } from '../../core/state/vm-faults.ts';
import { withScope } from '../../lab/node-selection.ts';
import { inLab, plain } from '../implement.ts';
import type { OptionsOf } from '../specs.ts';
import { healAllFaults, injectFault } from './faults.ts';

export const work = {
  ...plain({
    'fault disk': (request, context) =>
      withScope({ nodes: [request.node] }, context, (ports, scope) =>
        injectFault(ports, diskFault(request), { scope, signal: context.signal }),
      ),
  }),
  ...inLab({
    'fault pause': (ports, request) => injectFault(ports, { kind: 'pause' }, request),
    'fault heal': healAllFaults,
  }),
};

function diskFault({ disk: path, stall, iops }: OptionsOf<'fault disk'>): DiskFault {
  const disk = path.replace(/(?<=.)\/+$/u, '');
  return iops === null ? { kind: stall ? 'disk_stall' : 'disk_errors', disk } : { kind: 'disk_iops', disk, iops };
}
