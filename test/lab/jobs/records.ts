// Observes commands through a file in each guest, because `--json` and the library return output only at the end.
import { expect, onTestFinished, test } from 'vitest';
import type { Commands } from '../commands.ts';
import { type Place, processStates, withPipes } from './session.ts';

/** Records its process ID and each signal. A signal ends it after a second of cleanup, unless it `ignores` them. */
export function recording(ignores: boolean): string {
  const action = ignores ? 'echo $name >>/tmp/record' : 'sleep 1; echo $name >>/tmp/record; exit 7';
  return `for name in INT TERM HUP QUIT; do trap "${action}" $name; done
    echo $$ ready >/tmp/record; while :; do sleep 0.2; done 2>/dev/null`;
}

export async function watchRecords(cli: Commands, nodes: readonly string[]) {
  const onEach = (work) => Promise.all(nodes.map((node) => work((script) => cli.guest(node, script))));
  const record = async (probe) => (await probe('cat /tmp/record 2>/dev/null; true')).trim().split(/\s+/u);
  await onEach((probe) => probe('rm -f /tmp/record'));
  onTestFinished(async () => {
    await onEach((probe) => probe('read -r pid _ </tmp/record && kill -KILL $pid; true'));
  });
  return {
    show: (word) =>
      expect.poll(() => onEach(record), { interval: 300 }).toEqual(nodes.map(() => expect.arrayContaining([word]))),
    read: () =>
      onEach(async (probe) => {
        const [pid, ...words] = await record(probe);
        return { log: words.join(' '), state: (await processStates(probe, [pid]))[0] };
      }),
  };
}

/** Declares the tests of one route to the `members`. When Paddock has exited, each command must have ended. */
export function interruptRecorded(title: string, route: () => { cli: Commands; place: Place; members: string[] }) {
  test.each([
    { name: 'INT runs the trap', signals: ['INT'], ignores: false },
    { name: 'QUIT runs the trap', signals: ['QUIT'], ignores: false },
    { name: 'HUP runs the trap', signals: ['HUP'], ignores: false },
    { name: 'a second INT ends a command that ignores it', signals: ['INT', 'INT'], ignores: true },
    { name: 'TERM ends a command that ignores it', signals: ['TERM'], ignores: true },
  ])(`${title} $name`, async ({ signals, ignores }) => {
    const { cli, place, members } = route();
    const records = await watchRecords(cli, members);
    const session = withPipes(place, { script: recording(ignores) });
    for (const [index, name] of signals.entries()) {
      await records.show(index === 0 ? 'ready' : signals[0]);
      session.signal(`SIG${name}`);
    }
    const result = await session.result();
    expect(await records.read(), result).toEqual(members.map(() => ({ log: `ready ${signals[0]}`, state: 'gone' })));
    expect(result).not.toMatch(/\[status 0\]$/u);
    if (place.run.includes('--json'))
      expect(JSON.parse(result.replace(/^(?:stderr: |\[status).*$/gmu, ''))).toBeTypeOf('object');
  });
}
