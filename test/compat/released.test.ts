import { describe, expect, test, vi } from 'vitest';
import { addedLines, linesOf, readFixtures } from './golden.ts';
import { expectReleased, expectReleasedBy, isRecording } from './released.ts';

const flags = readFixtures('flags.txt');
const allFlags = flags.flatMap(linesOf);

/** Runs a check whose soft failures reject it, instead of failing the test. */
async function strictly(check: () => Promise<void>): Promise<void> {
  const soft = vi.spyOn(expect, 'soft').mockImplementation((value, message) => expect(value, message));
  await check().finally(() => soft.mockRestore());
}

// A recording run would store these made-up results.
describe.skipIf(isRecording)('a released list', () => {
  test('accepts an added line', async () => {
    await expect(strictly(() => expectReleased('flags.txt', [...allFlags, 'paddock new']))).resolves.toBeUndefined();
  });

  test.each([
    ['paddock up', '0.1.0'],
    ['paddock snapshot', '0.2.0'],
    ['paddock clone', '0.3.0'],
    ['paddock init --share', '0.9.0'],
  ])('without "%s" fails with the release %s', async (removed, version) => {
    const actual = allFlags.filter((line) => line !== removed);
    await expect(strictly(() => expectReleased('flags.txt', actual))).rejects.toMatchObject({
      message: expect.stringContaining(`flags.txt from ${version}`),
      actual: [removed],
    });
  });

  test('fails if no release has it', async () => {
    await expect(expectReleased('absent.txt', [])).rejects.toThrow('absent.txt');
    await expect(expectReleasedBy('0.1.0', 'registry.txt', [])).rejects.toThrow('0.1.0');
  });

  test('holds for a later release that had the same result', async () => {
    const [first] = readFixtures('registry.txt');
    const check = (lines) => strictly(() => expectReleasedBy('0.9.0', 'registry.txt', lines));
    await check(linesOf(first));
    await expect(check(linesOf(first).slice(1))).rejects.toThrow('registry.txt from 0.9.0');
  });
});

test('a release adds only the lines that no earlier release has', () => {
  const actual = ['paddock up', 'paddock snapshot', 'paddock clone'];
  expect(addedLines(readFixtures('flags.txt', '0.2.0'), actual)).toEqual(['paddock clone']);
  expect(addedLines(flags, actual)).toEqual([]);
  expect(new Set(allFlags).size).toBe(allFlags.length);
});
