import { describe, expect, it } from 'vitest';
import { formatCommand } from '../../../src/ui/errors.ts';

describe('options in suggested commands', () => {
  it('repeats the manifest only for commands that read it', () => {
    const carried = { file: 'my lab.yml', home: null };
    expect(formatCommand(['resize', 'node-1'], carried)).toBe("paddock resize -f 'my lab.yml' node-1");
    expect(formatCommand(['destroy', 'node-1'], carried)).toBe('paddock destroy node-1');
  });

  it('repeats --home for every command', () => {
    expect(formatCommand(['start'], { file: null, home: "/tmp/o'home" })).toBe(
      "paddock --home '/tmp/o'\\''home' start",
    );
  });
});
