import { expect, it } from 'vitest';
import { provisionCommand } from '../../../../src/core/guest/scripts.ts';

const runner = '#!/bin/sh\n# what it is for\nset -u\n# why\nexit 0\n';

it('contains the runner without comments, the timeout and the script size', () => {
  const words = provisionCommand(runner, { sudo: false, timeoutSeconds: 5, scriptBytes: 12 });
  expect(words).toEqual(['sh', '-c', 'set -u\nexit 0\n', 'paddock', '5', '12']);
});

it('runs entirely as root so that the runner can kill its children', () => {
  const words = provisionCommand(runner, { sudo: true, timeoutSeconds: 5, scriptBytes: 12 });
  expect(words.slice(0, 3)).toEqual(['sudo', '-n', 'sh']);
});
