import { expect, test } from 'vitest';
import { catalogJson, imageListText, outOfSupportLines } from '../../../src/ui/images.ts';

test('image list marks the expired releases', () => {
  const expired = ['u18', 'u20', 'd11'];
  expect(catalogJson().flatMap(({ alias, outOfSupport }) => (outOfSupport ? alias : []))).toEqual(expired);
  const text = imageListText({ images: [], damagedRecords: [], templates: [] }, {});
  expect(text.match(/^\w+(?= .*out of support)/gmu)).toEqual(expired);
});

test('plan has one note for each expired release, however its name is spelled', () => {
  const images = { a: 'focal:stable', b: 'u20:stable~202501', c: 'u24:stable', d: 'd11:stable', e: 'local-d11' };
  expect(outOfSupportLines(Object.entries(images).map(([name, image]) => ({ name, image })))).toEqual([
    expect.stringContaining('u20 (a, b) is out of support'),
    expect.stringContaining('d11 (d) is out of support'),
  ]);
});
