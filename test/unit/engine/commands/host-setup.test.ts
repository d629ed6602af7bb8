import { expect, test } from 'vitest';
import { fail, failure } from '../../../../src/core/errors/result.ts';
import { setUpHost } from '../../../../src/operations/host/setup.ts';
import { modelPackages } from '../../../fakes/model-packages.ts';
import { lab, reasonsOf, valueOf } from '../lab.ts';

function setUp(packages, { answer = { kind: 'no_terminal' }, ...changes } = {}) {
  const { ports } = lab();
  const approver = { confirm: () => Promise.resolve(answer) };
  const request = { all: false, dryRun: false, yes: false, signal: new AbortController().signal };
  return setUpHost({ ...ports, approver, packages }, { ...request, ...changes });
}

test('setup neither prompts nor installs if nothing is missing', async () => {
  const packages = modelPackages(['mmdebstrap']);
  expect(valueOf(await setUp(packages))).toMatchObject({ status: 'nothing_missing', packages: [] });
  expect(packages.installed).toEqual([]);
});

test('missing tools are installed only after confirmation', async () => {
  const packages = modelPackages(['qemu-img', 'mcopy', 'mmdebstrap']);
  expect(valueOf(await setUp(packages, { dryRun: true }))).toMatchObject({
    status: 'planned',
    packages: ['mtools', 'qemu-utils'],
  });
  expect(reasonsOf(await setUp(packages))).toEqual(['confirmation_required']);
  expect(reasonsOf(await setUp(packages, { answer: { kind: 'declined', typed: 'y' } }))).toEqual(['declined']);
  expect(packages.installed).toEqual([]);
  expect(valueOf(await setUp(packages, { answer: { kind: 'approved' } })).status).toBe('installed');
  expect(packages.installed).toEqual(['mcopy', 'qemu-img']);
  expect(valueOf(await setUp(packages, { all: true, yes: true })).packages).toEqual(['mmdebstrap']);
});

test('setup installs each decompressor once', async () => {
  const packages = modelPackages(['xz', 'zstd']);
  expect(valueOf(await setUp(packages, { yes: true })).packages.toSorted()).toEqual(['xz-utils', 'zstd']);
  expect(packages.installed.toSorted()).toEqual(['xz', 'zstd']);
});

test('setup shows the command without prompting if it cannot install', async () => {
  const refused = fail(failure('packages_need_root', { packages: ['mtools'], install: 'apt-get install mtools' }));
  const packages = modelPackages(['mcopy'], { plan: refused });
  expect(await setUp(packages, { answer: { kind: 'approved' } })).toEqual(refused);
  expect(packages.installed).toEqual([]);
});

test('tools that are still missing after installation are reported', async () => {
  const packages = modelPackages(['mcopy', 'zstd'], { brings: (tool) => tool !== 'zstd' });
  const done = await setUp(packages, { yes: true });
  expect(done).toMatchObject({ failures: [{ reason: 'packages_incomplete', tools: ['zstd'] }] });
});
