import { expect, test } from 'vitest';
import { isAtOrBelow, isBelow } from '../../../../src/core/base/paths.ts';

test.each([
  ['/srv/app/lib', '/srv/app', 'below'],
  ['/srv/app/lib', '/srv/app/', 'below'],
  ['/srv', '/', 'below'],
  ['app/lib', 'app', 'below'],
  ['/srv/app', '/srv/app', 'at'],
  ['/', '/', 'at'],
  ['/srv/app2', '/srv/app', 'outside'],
  ['/srv', '/srv/app', 'outside'],
])('%s and the directory %s: %s', (path, directory, place) => {
  expect(isBelow(path, directory)).toBe(place === 'below');
  expect(isAtOrBelow(path, directory)).toBe(place !== 'outside');
});
