import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkout } from '../../lab/checkout.ts';

/** Do not add to this list: give the new type another name. */
const knownDoubles = ['CommandLine', 'CopyOptions', 'Group', 'Host', 'HotplugLimits', 'Link', 'SnapshotRequest'];

test('no two modules export a type of the same name', () => {
  // The library imports nothing into its declaration file, so it repeats the names of the types that it publishes.
  const files = readdirSync(join(checkout, 'src'), { recursive: true, encoding: 'utf8' }).filter(
    (file) => /\.tsx?$/u.test(file) && !file.startsWith('library/'),
  );
  const names = files.flatMap((file) => {
    const text = readFileSync(join(checkout, 'src', file), 'utf8');
    return [...text.matchAll(/^export (?:class|interface|type) (\w+)/gmu)].map((match) => match[1]);
  });
  const doubles = new Set(names.filter((name, index) => names.indexOf(name) !== index));
  expect([...doubles].toSorted()).toEqual(knownDoubles);
});
