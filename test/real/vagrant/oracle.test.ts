// Debian's Vagrant and the converter read the same Vagrantfiles, and must describe the same lab.
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { buildCommand } from '../../lab/build-command.ts';
import { program } from '../../lab/checkout.ts';
import { openNetworkNamespace } from '../../lab/network/network-namespace.ts';
import { describeBoth } from './comparison.ts';
import { cases, copyFixture, runPaddock } from './conversion.ts';
import { loadMachines } from './vagrant-view.ts';

buildCommand();
const offline = openNetworkNamespace(temporaryDirectory('paddock-namespace-'));
afterAll(offline.close);

test.for(cases)('the manifest of $fixture agrees with Vagrant for $provider', ({ fixture, provider }) => {
  const directory = copyFixture(fixture);
  const converted = runPaddock(program, directory, ['init', '--from', 'Vagrantfile', '--provider', provider]);
  expect(converted.status, converted.output).toBe(0);
  const validated = runPaddock(program, directory, ['validate']);
  expect(validated.status, validated.output).toBe(0);

  const machines = loadMachines(join(directory, 'Vagrantfile'), provider, offline.enter);
  const { vagrant, paddock } = describeBoth(machines, join(directory, 'paddock.yml'));
  expect(paddock).toEqual(vagrant);
});
