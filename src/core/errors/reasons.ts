// The table of all reason codes.
import { archiveTexts } from './archive.ts';
import { qemuTexts } from './backend.ts';
import { bridgeTexts } from './bridge.ts';
import { checkoutTexts } from './checkout.ts';
import { cliTexts } from './cli.ts';
import { cloneTexts } from './clone.ts';
import { diskTexts, resizeTexts } from './disk.ts';
import { engineTexts } from './engine.ts';
import { faultTexts } from './fault.ts';
import { guestTexts } from './guest.ts';
import { hostTexts } from './host.ts';
import { imageTexts } from './image.ts';
import { labTexts } from './lab.ts';
import { manifestTexts } from './manifest.ts';
import { nodeSelectionTexts } from './node-selection.ts';
import { planTexts } from './plan.ts';
import { provisionTexts } from './provision.ts';
import { remoteTexts } from './remote.ts';
import { shareTexts } from './share.ts';
import { savedVmTexts, snapshotTexts } from './snapshot.ts';
import { stateTexts } from './state.ts';
import { vagrantTexts } from './vagrant.ts';

export const failureTexts = {
  ...manifestTexts,
  ...planTexts,
  ...nodeSelectionTexts,
  ...stateTexts,
  ...hostTexts,
  ...qemuTexts,
  ...shareTexts,
  ...checkoutTexts,
  ...imageTexts,
  ...guestTexts,
  ...provisionTexts,
  ...engineTexts,
  ...diskTexts,
  ...resizeTexts,
  ...snapshotTexts,
  ...cloneTexts,
  ...faultTexts,
  ...savedVmTexts,
  ...labTexts,
  ...remoteTexts,
  ...bridgeTexts,
  ...archiveTexts,
  ...vagrantTexts,
  ...cliTexts,
};
