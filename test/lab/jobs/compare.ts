// Runs the table of cases on the host and in a node. The host's result is the expected one.
import { readFileSync, writeFileSync } from 'node:fs';
import { beforeAll, describe, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import type { Lab } from '../open-lab.ts';
import { type Case, cases } from './cases.ts';
import { inNode, onHost, onTerminal, type Place, withPipes } from './session.ts';

export async function setLoginShell(lab: Lab, isSet: boolean) {
  const { all } = parse(readFileSync(lab.manifest, 'utf8'));
  writeFileSync(lab.manifest, stringify({ all: { ...all, vars: { ...all.vars, vm_login_shell: isSet } } }));
  await lab.check('up');
}

/** Declares the same tests without and with `vm_login_shell`. */
export function inBothModes(lab: () => Lab, declare: (isLogin: boolean) => void) {
  describe.each([false, true])('vm_login_shell: %s', (isLogin) => {
    beforeAll(() => setLoginShell(lab(), isLogin));
    declare(isLogin);
  });
}

export function compareWithHost(lab: () => Lab, isLogin: boolean) {
  for (const each of cases)
    for (const on of each.on)
      for (const command of each.ssh ? ['exec', 'ssh'] : ['exec']) {
        const applies = { always: true, ssh: command === 'ssh', 'no terminal': !isLogin && command === 'exec' };
        const differs = applies[each.differs?.when ?? 'always'] ? each.differs : undefined;
        test(`${command}, ${on}: ${each.name}${differs ? ` (differs: ${differs.because})` : ''}`, async () => {
          const expected = await observe(each, on, onHost(lab()));
          expect(expected.text, 'on the host').toContain(each.has);
          const found = await observe(each, on, inNode(lab(), `paddock ${command} --`));
          expect(found).toEqual({ ...expected, ...(differs && { text: differs.result }) });
          if (differs) expect(differs.result).not.toBe(expected.text);
        });
      }
}

/** Every case also requires that the command ends, and reports the terminal's settings afterwards. */
async function observe(each: Case, on: string, place: Place) {
  const session = on === 'terminal' ? await onTerminal(place, each) : withPipes(place, each);
  const own = await each.act?.(session);
  if (own === 'gone') return { text: own };
  const text = await session.result();
  const isStopped = text.endsWith('[status 148]') && (await session.states()).length > 0;
  if (!isStopped) await session.reaches('gone');
  return { text: each.only ? (text.match(each.only) ?? []).join('\n') : text, settings: await session.settings?.() };
}
