import { describe, expect, it } from 'vitest';
import { explain, listTopics, nearestTopic } from '../../../../src/core/report/explain.ts';
import { variables } from '../../../../src/core/manifest/variables.ts';

describe('explain', () => {
  it('offers the command that keeps the disks first when shares change', () => {
    expect(explain('vm_shares')).toMatchObject({ change: expect.stringMatching(/^reload --shares /) });
  });

  it('knows every variable', () => {
    expect(listTopics().variables.toSorted()).toEqual([...Object.keys(variables), 'ansible_host'].toSorted());
    expect(explain('vm_mem')).toMatchObject({
      kind: 'variable',
      standard: '4096',
      change: expect.stringMatching(/^resize/) as string,
    });
  });

  it.each(listTopics().reasons)('explains %s in one or two sentences', (reason) => {
    const found = explain(reason);
    if (found?.kind !== 'reason') throw new Error('no reason');
    expect(found.says).toMatch(/^[A-Z][^<>|\n]+\.$/);
    expect(found.says.split('. ').length).toBeLessThanOrEqual(2);
  });

  it('states the condition for accepting an unknown VM status', () => {
    expect(explain('evidence_unknown')).toMatchObject({
      says: expect.stringContaining('only if you are sure') as string,
      next: [['status', '<node>']],
    });
  });

  it('reports the class, exit code and suggested commands', () => {
    expect(explain('vm_not_running')).toEqual({
      kind: 'reason',
      name: 'vm_not_running',
      class: 'conflict',
      exit: 4,
      left: 'nothing',
      says: 'The command needs a running VM.',
      next: [['start', '<node>']],
    });
  });

  it('rejects unknown names, including Object.prototype properties', () => {
    for (const name of ['', 'vm_memory', 'toString', 'constructor', '__proto__']) expect(explain(name)).toBeNull();
    expect(nearestTopic('vm_memm')).toBe('vm_mem');
  });
});
