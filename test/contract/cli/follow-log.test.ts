import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { labPaths } from '../../../src/core/state/paths.ts';
import { type RecordedEvent, recordEvent, type LabState } from '../../../src/core/state/model.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { until } from '../../lab/until.ts';
import { modelDocument } from '../../fakes/model-document.ts';
import { openFileStore } from '../host/state/store/open-file-store.ts';
import { buildCommand } from '../../lab/build-command.ts';
import { releaseTest } from '../../setup/tiers.ts';

const root = join(import.meta.dirname, '../../..');
const home = temporaryDirectory('paddock-follow-');

/** Only a VM that has run has a log. */
function withVmRunning(state: LabState): LabState {
  const meta = state.nodes['meta']!;
  return { ...state, nodes: { meta: { ...meta, vm: { ...meta.vm, state: 'complete' } } } };
}

function bash(line: string) {
  const env = { ...process.env, P: join(root, 'dist', 'paddock.cjs'), PADDOCK_HOME: home };
  const { status, stdout, stderr } = spawnSync('bash', ['-c', line], { env, encoding: 'utf8', timeout: 60_000 });
  return { status, stdout, stderr };
}

beforeAll(async () => {
  buildCommand();
  const state = withVmRunning(modelDocument());
  const committed = await openFileStore(home).commit(null, state);
  if (!committed.ok) throw new Error(JSON.stringify(committed.failures));
  const log = join(home, labPaths.serialLog(state.nodes['meta']!.folder));
  mkdirSync(join(log, '..'), { recursive: true });
  writeFileSync(log, 'first\nsecond \u009b31mred\n');
});

it.runIf(process.platform === 'linux')('exits when its reader closes, even if the log is idle', () => {
  // The log never grows and the reader outlives the last write, so no write fails. The test times out unless the
  // command checks for a closed reader.
  const reader = 'read -r line; echo "$line"; sleep 2';
  const { stdout, stderr } = bash(`{ timeout 40 node $P logs meta --follow; echo "exit $?" >&2; } | { ${reader}; }`);
  expect(stdout).toBe('first\n');
  expect(stderr).toBe('exit 0\n');
});

releaseTest('keeps following while the reader is open', () => {
  const { stdout } = bash('timeout -s INT 10 node $P logs meta --follow | cat');
  expect(stdout).toBe('first\nsecond \\x9b31mred\n');
});

it('follows events for one node or all nodes without terminal control sequences', async () => {
  const env = { ...process.env, PADDOCK_HOME: home };
  const followers: ChildProcess[] = [];
  onTestFinished(() => {
    for (const child of followers) child.kill('SIGKILL');
  });
  const follow = (...args: readonly string[]) => {
    const line = [join(root, 'dist', 'paddock.cjs'), 'logs', '--source', 'events', '--follow', ...args];
    const child = spawn(process.execPath, line, { env, stdio: ['ignore', 'pipe', 'inherit'] });
    followers.push(child);
    let text = '';
    child.stdout.setEncoding('utf8').on('data', (piece: string) => (text += piece));
    const ended = new Promise<number | null>((resolve) => child.once('close', resolve));
    return { child, text: () => text, ended };
  };
  const store = openFileStore(home);
  const record = async (index: number, node: string | null) => {
    const read = await store.read();
    if (!read.ok || read.value === null) throw new Error('no document');
    const text = `event ${index} \u001b[31m`;
    const at = '2026-01-02T03:04:05.000Z';
    const event = { key: `test ${index}`, kind: 'test', operationId: null, at, node, text } as RecordedEvent;
    await store.commit(read.value, recordEvent(read.value, event));
  };
  await record(0, 'meta');
  const [all, one] = [follow('--lines', '1'), follow('--lines', '1', 'meta')];
  await until('the first event', () => [all, one].every(({ text }) => text().includes('event 0')));
  await record(1, null);
  await record(2, 'meta');
  await until('the last event', () => [all, one].every(({ text }) => text().includes('event 2')));
  for (const { child } of [all, one]) child.kill('SIGINT');
  expect(await Promise.all([all.ended, one.ended])).toEqual([0, 0]);
  const line = (index: number, whose: string) => `2026-01-02T03:04:05.000Z  ${whose}event ${index} \\x1b[31m\n`;
  expect(all.text()).toBe(line(0, 'meta: ') + line(1, '') + line(2, 'meta: '));
  expect(one.text()).toBe(line(0, 'meta: ') + line(2, 'meta: '));
});

it('escapes terminal control sequences in JSON output', () => {
  const { stdout } = bash('node $P logs meta --json');
  expect(stdout).toContain('\\u009b31mred');
  expect(JSON.parse(stdout)).toMatchObject({ lines: ['first', 'second \u009b31mred'] });
});
