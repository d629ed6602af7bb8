import { describe, expect, it } from 'vitest';
import { archiveTexts } from '../../../src/core/errors/archive.ts';
import { failureTexts } from '../../../src/core/errors/reasons.ts';
import { vagrantTexts } from '../../../src/core/errors/vagrant.ts';
import { bridgeTexts } from '../../../src/core/errors/bridge.ts';
import { checkoutTexts } from '../../../src/core/errors/checkout.ts';
import { cliTexts } from '../../../src/core/errors/cli.ts';
import { diskTexts, resizeTexts } from '../../../src/core/errors/disk.ts';
import { engineTexts } from '../../../src/core/errors/engine.ts';
import { guestTexts } from '../../../src/core/errors/guest.ts';
import { provisionTexts } from '../../../src/core/errors/provision.ts';
import { hostTexts } from '../../../src/core/errors/host.ts';
import { imageTexts } from '../../../src/core/errors/image.ts';
import { labTexts } from '../../../src/core/errors/lab.ts';
import { manifestTexts } from '../../../src/core/errors/manifest.ts';
import { nodeSelectionTexts } from '../../../src/core/errors/node-selection.ts';
import { planTexts } from '../../../src/core/errors/plan.ts';
import { qemuTexts } from '../../../src/core/errors/backend.ts';
import { cloneTexts } from '../../../src/core/errors/clone.ts';
import { faultTexts } from '../../../src/core/errors/fault.ts';
import { remoteTexts } from '../../../src/core/errors/remote.ts';
import { shareTexts } from '../../../src/core/errors/share.ts';
import { savedVmTexts, snapshotTexts } from '../../../src/core/errors/snapshot.ts';
import { stateTexts } from '../../../src/core/errors/state.ts';

const stages = [
  checkoutTexts,
  cliTexts,
  cloneTexts,
  faultTexts,
  diskTexts,
  engineTexts,
  guestTexts,
  provisionTexts,
  hostTexts,
  imageTexts,
  labTexts,
  remoteTexts,
  bridgeTexts,
  archiveTexts,
  vagrantTexts,
  manifestTexts,
  planTexts,
  nodeSelectionTexts,
  qemuTexts,
  resizeTexts,
  savedVmTexts,
  shareTexts,
  snapshotTexts,
  stateTexts,
];

describe('reason codes', () => {
  it('are unique across tables, since a duplicate would silently replace a message', () => {
    const all = stages.flatMap((stage) => Object.keys(stage));
    expect(all.filter((reason, index) => all.indexOf(reason) !== index)).toEqual([]);
    expect(all.toSorted()).toEqual(Object.keys(failureTexts).toSorted());
  });

  it('are snake_case', () => {
    expect(Object.keys(failureTexts).filter((reason) => !/^[a-z]+(_[a-z0-9]+)*$/.test(reason))).toEqual([]);
  });
});
