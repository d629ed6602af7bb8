import { describe, expect, it } from 'vitest';
import { failureTexts } from '../../../../src/core/errors/reasons.ts';
import { explain, listTopics, meaningsOf, nearestTopic } from '../../../../src/core/report/explain.ts';
import { variableHelp, variables } from '../../../../src/core/manifest/variables.ts';
import { explainText } from '../../../../src/ui/explain.ts';

describe('explain', () => {
  it('offers the command that keeps the disks first when shares change', () => {
    expect(explain('vm_shares')).toMatchObject({ change: expect.stringMatching(/^reload --shares /) });
  });

  it('knows every variable', () => {
    expect(listTopics().variables.toSorted()).toEqual([...Object.keys(variables), 'ansible_host'].toSorted());
    expect(explain('vm_mem')).toMatchObject({
      kind: 'variable',
      standard: '4096',
      change: expect.stringMatching(/^resize/),
    });
  });

  it.each(listTopics().reasons)('explains %s in one or two sentences', (reason) => {
    const found = explain(reason);
    if (found?.kind !== 'reason') throw new Error('no reason');
    expect(found.says).toMatch(/^[A-Z][^<>|\n]+\.$/);
    expect(found.says.split('. ').length).toBeLessThanOrEqual(2);
  });

  it('explains every warning, notice and label in one or two sentences', () => {
    const { warnings, notices, labels } = listTopics();
    const meanings = [...warnings, ...notices, ...labels].flatMap(meaningsOf);
    for (const meaning of meanings) {
      if (meaning.kind === 'variable' || meaning.kind === 'outcome') continue;
      expect(meaning.says, meaning.name).toMatch(/^[A-Z][^<>|\n]+\.$/);
      expect(meaning.says.split('. ').length, meaning.name).toBeLessThanOrEqual(2);
    }
  });

  it.each([
    ['share_server_exited', ['warning']],
    ['decimal_size', ['notice']],
    ['share_no_sandbox', ['reason', 'notice']],
    ['disk_cut_off', ['reason', 'warning']],
    ['recreate', ['outcome', 'plan action', 'change class']],
    ['missing', ['outcome', 'disk state', 'doctor state', 'host link state']],
    ['update', ['plan action']],
    ['step_changed', ['cache reason']],
    ['rollback_due', ['recovery verdict']],
    ['host_command', ['Vagrantfile finding']],
    ['snapshot deleted', ['result action']],
    ['boot loader', ['boot stage']],
  ])('gives every meaning of %s, the released one first', (name, expected) => {
    const found = explain(name);
    const meanings = [found, ...(found.also ?? [])];
    expect(meanings.map((meaning) => (meaning.kind === 'label' ? meaning.set : meaning.kind))).toEqual(expected);
    expect(explainText(found).split('\n\n')).toEqual(meanings.map(({ says }) => expect.stringContaining(says)));
  });

  it.each(['share_no_sandbox', 'kvm_unusable', 'ping_denied', 'name_server_unusable'])(
    'calls %s a warning, and keeps the keys of its JSON',
    (name) => {
      expect(explain(name)).toMatchObject({ kind: 'reason', class: 'capability', exit: 3, isWarning: true });
      expect(explainText(explain(name))).toMatch(new RegExp(`^${name}: warning`));
      expect(explainText(explain(name))).not.toContain('error, exit');
    },
  );

  it('shows the details of errors', () => {
    const detailed = Object.entries(failureTexts).filter(([, { details }]) => details !== undefined);
    expect(detailed.length).toBeGreaterThan(0);
    for (const [name, { details }] of detailed) {
      expect(explain(name)).toMatchObject({ details });
      for (const detail of details) expect(explainText(explain(name)).split('\n')).toContain(`- ${detail}`);
    }
  });

  it('shows the details of a variable', () => {
    const help = variableHelp({ ...variables.vm_mem, details: ['First rule.', 'Second rule.'] });
    expect(explainText({ kind: 'variable', name: 'vm_mem', ...help })).toMatch(/\n- First rule.\n- Second rule.$/);
  });

  it('states the condition for accepting an unknown VM status', () => {
    expect(explain('evidence_unknown')).toMatchObject({
      says: expect.stringContaining('only if you are sure'),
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
