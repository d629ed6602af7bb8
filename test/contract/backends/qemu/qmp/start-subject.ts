import { type BackendFixture, must } from '../../hypervisor/fixture.ts';
import type { QmpSubject } from './qmp-suite.ts';

/** Launches the VM of a fixture so that tests can connect to its monitors. */
export async function startSubject(bench: BackendFixture): Promise<QmpSubject> {
  must(await bench.launch());
  const { sockets, uuid, name } = bench.target;
  return {
    monitor: sockets.monitor,
    probe: sockets.probe,
    uuid,
    name,
    stop: () => {
      bench.cleanUp();
      return Promise.resolve();
    },
  };
}
