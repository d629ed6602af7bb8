import { release } from 'node:os';
import { expect, onTestFinished, test, vi } from 'vitest';
import { system } from '../../../../src/host/system/platform.ts';
import { createHostResources } from '../../../../src/host/system/resources.ts';

test('the identity of the CPU names the kernel, and changes if the same model loses a feature', () => {
  const digest = vi.spyOn(system, 'cpuFeatureDigest');
  onTestFinished(() => digest.mockRestore());
  const identityWith = (features: string) => {
    digest.mockReturnValue(features);
    return createHostResources().cpuIdentity();
  };
  expect(identityWith('all')).toContain(release());
  expect(identityWith('all')).toBe(identityWith('all'));
  expect(identityWith('fewer')).not.toBe(identityWith('all'));
});
