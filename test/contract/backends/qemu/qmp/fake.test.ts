import { installFakeQemu } from '../../../../fakes/install-fake-qemu.ts';
import { createBackendFixture } from '../../hypervisor/fixture.ts';
import { startSubject } from './start-subject.ts';
import { qmpContract } from './qmp-suite.ts';
import { temporaryDirectory } from '../../../../fakes/temporary-directory.ts';

const fake = installFakeQemu(temporaryDirectory('fake-qemu-'));

qmpContract('fake', () => startSubject(createBackendFixture({ searchPath: fake.folder })));
