// The input of set-up-system.sh, which installs Paddock's own units and boot scripts in a guest.
import { gatewayAddress } from '../network/gateway.ts';
import { hasInternet } from '../spec/nics.ts';
import type { NodeRecord } from '../state/model.ts';

/** Raise it when the installed files change, so that existing guests get them at their next setup. */
const revision = 3;

/** An emulated guest on a busy host can need more than systemd's default of 90 s to find a partition. */
export const emulatedDeviceTimeoutSeconds = 300;

/** `KEYWORD VALUE` lines for the boot hook and the `system` stage. They must not contain secrets or single quotes. */
export function systemLines(record: NodeRecord): readonly string[] {
  return [
    `revision ${revision}`,
    ...(record.machine?.accelerator === 'tcg' ? [`device-timeout ${emulatedDeviceTimeoutSeconds}`] : []),
    `internet ${hasInternet(record.spec) ? 'yes' : 'no'}`,
    `default-route ${record.spec.defaultRoute ?? 'management'}`,
    ...(record.spec.destinations ? [`filter ${gatewayAddress}:${record.address}`] : []),
  ];
}
