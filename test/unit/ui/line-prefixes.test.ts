import { describe, expect, it } from 'vitest';
import { LinePrefixer } from '../../../src/ui/progress.ts';

describe('line prefixes', () => {
  it('prefixes whole lines regardless of chunk boundaries', () => {
    const marker = new LinePrefixer('meta | ');
    expect(['a', 'b\nc', '\n\nd'].map((piece) => marker.add(piece))).toEqual([
      '',
      'meta | ab\n',
      'meta | c\nmeta | \n',
    ]);
    expect([marker.end(), marker.end()]).toEqual(['meta | d\n', '']);
  });

  it('flushes an unterminated line', () => {
    const marker = new LinePrefixer('m | ');
    expect(marker.add('x'.repeat(70_000))).toHaveLength(70_005);
  });
});
