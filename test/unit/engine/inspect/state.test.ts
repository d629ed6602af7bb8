import { describe, expect, it } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { readStateOrLastValid } from '../../../../src/engine/inspect/orphans.ts';
import { createMemoryStore } from '../../../fakes/memory-store.ts';
import { modelDocument } from '../../../fakes/model-document.ts';

const damage = failure('state_damaged', {
  file: '/h/state/0000000008.json',
  problem: 'the checksum does not match',
  lastGood: null,
});

function read(newest, lastGood) {
  const store = createMemoryStore();
  store.read = () => Promise.resolve(fail(newest));
  store.readLastGood = () => Promise.resolve(ok(lastGood));
  return readStateOrLastValid({ store });
}

describe('reading the state', () => {
  it('falls back to the last valid version with a warning', async () => {
    const good = { ...modelDocument(), version: 7 };
    expect(await read(damage, good)).toEqual({
      ok: true,
      value: {
        state: good,
        note: '/h/state/0000000008.json: cannot be read (the checksum does not match). Showing the last valid state, version 7',
      },
    });
  });

  it('fails if no version is valid or the format is newer', async () => {
    expect(await read(damage, null)).toEqual(fail(damage));
    const newer = failure('state_newer_schema', { file: '/h/state/0000000008.json', writtenBy: '9.0.0' });
    expect(await read(newer, modelDocument())).toEqual(fail(newer));
  });
});
