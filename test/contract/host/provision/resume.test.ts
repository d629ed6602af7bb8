// Real Ansible fails, and then resumes with the arguments that Paddock suggests.
import { describe, expect, test } from 'vitest';
import { adviseOnResuming } from '../../../../src/ui/playbook-advice.ts';
import { resumeArguments } from '../../../../src/core/ansible/playbook-arguments.ts';
import { isRelease } from '../../../setup/sampling.ts';
import { releaseTest } from '../../../setup/tiers.ts';
import { openComputer, say, usualVersion, versions } from './rehearsal.ts';

const check = (name) => ({ name, assert: { that: "lookup('env', 'FIXED') == 'yes'" } });
const resumable = [
  ['a role', [{ import_role: { name: 'r' } }], "r : It's [a] {{ inventory_hostname }}"],
  ['a nested block', [{ block: [say('before'), { block: [check('Check')] }] }], 'Check'],
  ['a task without a name', [check(undefined)], 'assert'],
  ['a name like an option', [check('-x')], '-x'],
  ['a task after a rescue', [{ block: [check('First')], rescue: [say('rescued')] }, check('Second')], 'Second'],
];
const unreachable = [
  ['a dynamic include', [{ include_role: { name: 'r' } }], 'dynamic_include'],
  ['a repeated name', [say('before', { name: 'Check' }), check('Check')], 'repeated_name'],
  ['a pattern that matches an earlier name', [say('before', { name: 'Check a' }), check('Check *')], 'repeated_name'],
  ['a rescue', [{ block: [check('First')], rescue: [check('Second')] }], 'rescue'],
  ['always', [{ block: [say('before')], always: [check('Check')] }], 'rescue'],
  ['a control character', [check('A\tB')], 'unprintable_name'],
  ['a handler', [say('before', { changed_when: true, notify: 'Handle' })], 'handler'],
  ['a task after group_by', [{ group_by: { key: 'debian' } }, check('Check')], 'changed_inventory'],
];

describe.each(versions)('%s', (version) => {
  const cases = (rows) => (isRelease && version === usualVersion ? rows : rows.slice(0, 1));
  async function fail(tasks) {
    const { write, run } = openComputer(version);
    const role = { 'roles/r/tasks/main.yml': [say('before'), check("It's [a] {{ inventory_hostname }}")] };
    write([say('before'), ...tasks, say('after')], role, { handlers: [check('Handle')] });
    const { exitCode, reported } = await run({ localTasks: [] });
    expect([exitCode, reported('warning')]).toEqual([2, []]);
    const reasons = reported('no_resume').map(({ reason }) => reason);
    return { run, suggested: reported('resume').map(({ task }) => task), reasons };
  }

  /** The first releases of ansible-core 2.20 skip that task. */
  async function canStartAtTask() {
    const { write, run } = openComputer(version);
    write([say('before'), say('second', { name: 'Second' })]);
    const { exitCode, said } = await run({ localTasks: [] }, { args: ['--start-at-task', 'Second'] });
    expect(exitCode).toBe(0);
    return said.includes('second');
  }

  test.each(cases(resumable))('resumes at %s, unless Ansible would skip that task', async (_, tasks, name) => {
    const { run, suggested, reasons } = await fail(tasks);
    if (suggested.length === 0) return expect([await canStartAtTask(), reasons]).toEqual([false, ['ansible_bug']]);
    expect([suggested, reasons]).toEqual([[name], []]);
    const resumed = await run({ localTasks: [] }, { args: resumeArguments([], name), variables: { FIXED: 'yes' } });
    expect([resumed.exitCode, resumed.said, resumed.reported('resume')]).toEqual([0, ['after'], []]);
  });

  test.each(cases(unreachable))('suggests nothing for %s, and says why', async (_, tasks, reason) => {
    expect(await fail(tasks)).toMatchObject({ suggested: [], reasons: [reason] });
  });

  releaseTest('says why it cannot resume at the gathering of facts', async () => {
    const { write, run } = openComputer(version);
    write([say('after')], {}, { gather_facts: true, gather_subset: ['unknown'] });
    expect((await run({ localTasks: [] })).reported('no_resume')).toMatchObject([{ reason: 'implicit_task' }]);
  });

  releaseTest('a resumed run that lacks a registered value is not resumed again', async () => {
    const { write, run } = openComputer(version);
    write([say('first', { register: 'first' }), say('{{ first.msg }}', { name: 'Use' })]);
    const { reported } = await run({ localTasks: [] }, { args: resumeArguments([], 'Use') });
    const expected = (await canStartAtTask()) ? [{ reason: 'undefined_after_resume' }] : [];
    expect([reported('resume'), reported('no_resume')]).toMatchObject([[], expected]);
  });

  releaseTest('a command that still lacks its values of -e runs nothing', async () => {
    const { write, run } = openComputer(version);
    write([say('after')]);
    const { exitCode, said } = await run({ localTasks: [] }, { args: resumeArguments(['-e', 'a=b'], 'debug') });
    expect([exitCode === 0, said]).toEqual([false, []]);
  });
});

test.each([
  ['site.yml -b --tags web -e @vars.yml', 'site.yml -b --tags web -e @vars.yml --start-at-task T'],
  ['--start-at Old site.yml --start-at-task=Older --step', 'site.yml --step --start-at-task T'],
  ['-e a=1 -vea=2 --extra-vars={"a":3} --extra a=4', '-e ... -v -e ... -e ... -e ... --start-at-task T'],
  ['-b -- site.yml', '--start-at-task T -b -- site.yml'],
])('%s is resumed with %s', (given, expected) => {
  expect(resumeArguments(given.split(' '), 'T').join(' ')).toBe(expected);
});

test('the command repeats the variables that select the lab and the inventory, but no password', () => {
  const env = { PADDOCK_HOME: '/my clone', ANSIBLE_INVENTORY: 'hosts', ANSIBLE_BECOME_PASS: 'secret' };
  const invocation = { env, commandOptions: { file: null, home: null } };
  expect(adviseOnResuming(invocation, ['ansible-playbook'], ['site.yml'], { resumeAt: 'T' }).line).toBe(
    "PADDOCK_HOME='/my clone' ANSIBLE_INVENTORY=hosts paddock ansible-playbook site.yml --start-at-task T",
  );
});
