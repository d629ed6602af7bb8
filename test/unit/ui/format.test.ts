import { expect, test } from 'vitest';
import { collapsePortRanges, describeShare } from '../../../src/ui/format.ts';

test.each([
  ['a:10000:81 a:10001:82 a:9999:80', 'a:9999-10001:80-82'],
  ['a:53:53 a:53:53/udp a:54:54 a:54:54/udp', 'a:53-54:53-54 a:53-54:53-54/udp'],
  ['a:80:80 a:81:80 a:83:81', 'a:80:80 a:81:80 a:83:81'],
  ['a:80:80 b:81:81', 'a:80:80 b:81:81'],
])('the forwards %s are shown as %s', (forwards, expected) => {
  expect(collapsePortRanges(forwards.split(' ')).join(' ')).toBe(expected);
});

test.each([
  [{}, 'writable'],
  [{ cache: true }, 'writable, cached'],
  [{ cache: true, transport: '9p' }, 'writable, 9p'],
  [{ watch: true }, 'writable, with watch'],
  [{ readonly: true }, 'read-only'],
])('a share with %j is shown as "%s"', (options, expected) => {
  const share = { host: '/code', guest: '/src', readonly: false, ...options };
  expect(describeShare(share)).toBe(`shares /code at /src, ${expected}`);
});
