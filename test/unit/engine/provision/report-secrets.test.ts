import { expect, test } from 'vitest';
import { StepOutput } from '../../../../src/engine/provision/output.ts';

test.each(['token-0123456789abcdef', 'pässword-0123456789abcdef', 'host'])(
  '%s is masked before a long message is cut',
  (secret) => {
    const shown = [];
    const context = {
      run: { secrets: { masked: [secret] } },
      ports: { events: { emit: (event) => shown.push(event) } },
    };
    const output = new StepOutput(context, { attempt: {}, records: [] });
    const counts = { ok: 0, changed: 0, failed: 1, unreachable: 0, skipped: 0, rescued: 0, ignored: 0 };
    const failure = { task: 'fail', message: `${'x'.repeat(1985)}${secret}${'y'.repeat(90_000)}` };
    const entry = JSON.stringify({ kind: 'host', address: null, host: { name: 'a', ...counts, failure } });
    // Python escapes every character outside ASCII.
    for (const chunk of `paddock-report: ${entry.replace('ä', '\\u00e4')}\n`.match(/.{1,4096}/gsu)) output.add(chunk);
    expect(shown.length).toBe(0);
    expect(output.playbook().hosts[0].failure.message).toBe(`${'x'.repeat(1985)}***${'y'.repeat(12)}`);
  },
);
