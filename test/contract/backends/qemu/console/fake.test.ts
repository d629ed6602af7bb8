import { installFakeQemu } from '../../../../fakes/install-fake-qemu.ts';
import { createBackendFixture } from '../../hypervisor/fixture.ts';
import { consoleContract } from './console-suite.ts';
import { temporaryDirectory } from '../../../../fakes/temporary-directory.ts';

const fake = installFakeQemu(temporaryDirectory('fake-qemu-'));

consoleContract('fake', () => createBackendFixture({ searchPath: fake.folder }));
