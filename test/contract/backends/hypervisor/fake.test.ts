import { installFakeQemu } from '../../../fakes/install-fake-qemu.ts';
import { createBackendFixture } from './fixture.ts';
import { backendContract } from './backend-suite.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

const fake = installFakeQemu(temporaryDirectory('fake-qemu-'));

backendContract('fake', () => createBackendFixture({ searchPath: fake.folder }));
