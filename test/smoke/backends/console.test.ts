import { consoleContract } from '../../contract/backends/qemu/console/console-suite.ts';
import { createBackendFixture } from '../../contract/backends/hypervisor/fixture.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

withRealQemu(() => {
  consoleContract('real', createBackendFixture);
});
