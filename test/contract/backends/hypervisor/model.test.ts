import { modelHost } from '../../../fakes/model-host.ts';
import { modelHypervisor } from '../../../fakes/model-hypervisor.ts';
import { modelShareServers } from '../../../fakes/model-shares.ts';
import { type BackendFixture, createBackendFixture } from './fixture.ts';
import { hypervisorContract, shareContract } from './port-suite.ts';
import { resizeContract } from './resize-suite.ts';

function createModelFixture(): BackendFixture {
  const host = modelHost();
  const fixture = createBackendFixture({}, () => modelHypervisor(host));
  host.pinned.add(fixture.uuid);
  // The model logs each creation and removal of a file.
  const fileId = (file: string) =>
    host.effects.filter((each) => [`create ${file}`, `remove ${file}`].includes(each)).length;
  return { ...fixture, fileId, shareServers: modelShareServers(host) };
}

hypervisorContract('in-memory hypervisor', createModelFixture);
shareContract('in-memory hypervisor', createModelFixture);
resizeContract('in-memory', createModelFixture);
