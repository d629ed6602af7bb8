import { createBackendFixture } from '../../contract/backends/hypervisor/fixture.ts';
import { qmpContract } from '../../contract/backends/qemu/qmp/qmp-suite.ts';
import { startSubject } from '../../contract/backends/qemu/qmp/start-subject.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

withRealQemu(() => {
  qmpContract('real', () => startSubject(createBackendFixture()));
});
