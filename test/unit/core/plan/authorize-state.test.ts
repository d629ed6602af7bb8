import { describe, expect, test } from 'vitest';
import { authorizeState, stateAuthorityTable } from '../../../../src/core/plan/authorize-state.ts';
import { converged, buildLab, buildNode, withRecord } from './model-lab.ts';

const lab = buildLab([buildNode('meta', 10), buildNode('node-1', 11)]);
const state = converged(lab);
const plain = { scope: null, force: false, deletePersistent: false };

const onlyCommitted = (grant) => ({
  creating: '!not_created',
  committed: grant,
  destroying: '!destruction_unfinished',
  destroyed: '!not_created',
});

const cells = {
  start: onlyCommitted('start'),
  stop: { creating: 'stop', committed: 'stop', destroying: 'stop', destroyed: 'nothing' },
  restart: onlyCommitted('restart'),
  suspend: onlyCommitted('suspend'),
  resume: onlyCommitted('start'),
  destroy: { creating: 'destroy', committed: 'destroy', destroying: 'destroy', destroyed: 'nothing' },
  purge: { creating: 'destroy', committed: 'destroy', destroying: 'destroy', destroyed: 'nothing' },
};

describe('state-based commands', () => {
  const rows = Object.entries(cells).flatMap(([command, lives]) =>
    Object.entries(lives).map(([phase, cell]) => ({ command: command, phase: phase, cell })),
  );

  test('the table covers every command and phase', () => {
    const keysOf = (table) => Object.entries(table).map(([command, row]) => [command, Object.keys(row)]);
    expect(keysOf(cells)).toEqual(keysOf(stateAuthorityTable));
  });

  test.each(rows)('$command of a node that is $phase: $cell', ({ command, phase, cell }) => {
    // Purge accepts no names, so it selects every node.
    const scope = command === 'purge' ? null : ['node-1'];
    const result = authorizeState({ ...plain, command, state: withRecord(state, 'node-1', { phase }), scope });
    if (cell.startsWith('!')) {
      expect(result).toMatchObject({ ok: false, failures: [{ reason: cell.slice(1), nodes: ['node-1'] }] });
      return;
    }
    const own = result.ok ? result.value.filter(({ node }) => node === 'node-1').map(({ kind }) => kind) : result;
    expect(own).toEqual(cell === 'nothing' ? [] : [cell]);
  });

  test('selects all existing nodes in manifest order by default', () => {
    const one = withRecord(state, 'meta', { phase: 'destroyed' });
    expect(authorizeState({ ...plain, command: 'stop', state, force: true })).toMatchObject({
      value: [
        { kind: 'stop', node: 'meta', force: true },
        { kind: 'stop', node: 'node-1', force: true },
      ],
    });
    expect(authorizeState({ ...plain, command: 'start', state: one })).toMatchObject({
      value: [{ node: 'node-1' }],
    });
  });

  test('stop and destroy have nothing to do without a lab', () => {
    expect(authorizeState({ ...plain, command: 'stop', state: null })).toEqual({ ok: true, value: [] });
    expect(authorizeState({ ...plain, command: 'destroy', state: null })).toEqual({ ok: true, value: [] });
  });

  test('persistent disks are deleted only with the whole lab', () => {
    const some = { ...plain, state, scope: ['node-1'] };
    expect(authorizeState({ ...some, command: 'destroy', deletePersistent: true })).toEqual({
      ok: false,
      failures: [{ reason: 'whole_only', command: 'destroy', option: '--delete-persistent' }],
    });
    expect(authorizeState({ ...some, command: 'purge' })).toMatchObject({
      failures: [{ reason: 'whole_only', option: null }],
    });
    expect(authorizeState({ ...plain, state, command: 'destroy', deletePersistent: true })).toMatchObject({
      value: [{ deletePersistent: true }, { deletePersistent: true }],
    });
  });
});
