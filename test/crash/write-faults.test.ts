import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statfsSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { encodeStateFile } from '../fakes/state-file.ts';
import type { LabState } from '../../src/core/state/model.ts';
import type { EnginePorts } from '../../src/engine/runtime/ports.ts';
import type { CommitFaults, CommitPoint } from '../../src/host/state/commit.ts';
import { createIdentifiers } from '../../src/host/system/clock-ids.ts';
import { openFileStore } from '../contract/host/state/store/open-file-store.ts';
import { lab, type Lab } from '../unit/engine/lab.ts';
import type { ModelHost } from '../fakes/model-host.ts';
import { modelPorts } from '../fakes/model-ports.ts';
import { endState } from './model/end-state.ts';
import { type ModelCase, modelCases } from './model/model-cases.ts';
import { withCrashPoints } from './crash-ports.ts';
import { seed } from '../setup/sampling.ts';
import { sample, upTo } from './sample.ts';

/** A fault to inject into a state write. */
interface Fault {
  readonly name: string;
  readonly at: CommitPoint;
  /** Injects the fault into the given state directory. */
  readonly strike: (state: string) => void;
  /** True if the fault lasts until it is repaired. */
  readonly lasts: boolean;
  /** The failures that the command may report. */
  readonly reason: string;
}

const faults: readonly Fault[] = [
  { name: 'a full file system', at: 'write', strike: fillDisk, lasts: true, reason: 'disk_full' },
  { name: 'an exhausted quota', at: 'sync', strike: failing('EDQUOT'), lasts: true, reason: 'disk_full' },
  { name: 'a read-only file system', at: 'write', strike: failing('EROFS'), lasts: true, reason: 'read_only' },
  { name: 'a short write', at: 'sync', strike: truncateDraft, lasts: false, reason: 'file_error' },
  { name: 'a failed sync of the file', at: 'sync', strike: failing('EIO'), lasts: false, reason: 'file_error' },
  { name: 'a failed link', at: 'link', strike: failing('EIO'), lasts: false, reason: 'file_error' },
  {
    ...{ name: 'a failed sync of the directory', at: 'sync_folder', strike: failing('EIO'), lasts: false },
    reason: 'state_not_durable',
  },
];

/** As root, the labs use a small file system so that disk-full errors are real. */
const mountPoint = mkdtempSync(join(tmpdir(), 'paddock-faults-'));
const isMounted = process.getuid?.() === 0 && mounted(mountPoint);

function mounted(folder: string): boolean {
  return spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=4M', 'tmpfs', folder]).status === 0;
}

function failing(code: string): () => void {
  return () => {
    throw Object.assign(new Error(code), { code });
  };
}

function fillDisk(): void {
  if (!isMounted) failing('ENOSPC')();
  const { bavail, bsize } = statfsSync(mountPoint);
  if (bavail > 0) writeFileSync(join(mountPoint, `ballast-${performance.now()}`), Buffer.alloc(bavail * bsize));
}

function freeDisk(): void {
  for (const name of readdirSync(mountPoint)) {
    if (name.startsWith('ballast')) rmSync(join(mountPoint, name));
  }
}

function truncateDraft(state: string): void {
  const [draft = ''] = readdirSync(state).filter((name) => name.startsWith('.draft'));
  truncateSync(join(state, draft), 100);
}

const commands = modelCases.filter(({ name }) =>
  ['up', 'stop', 'destroy', 'snapshot save', 'snapshot restore'].includes(name),
);

let injected = 0;

afterAll(() => {
  process.stderr.write(
    `${injected} commits had an injected fault (seed ${seed}); disk-full errors were ${isMounted ? 'real' : 'simulated, because mounting needs root'}\n`,
  );
  if (isMounted) spawnSync('umount', ['--lazy', mountPoint]);
  rmSync(mountPoint, { recursive: true, force: true });
});

describe.each(commands)('$name', (command) => {
  const begun = lab();
  let right: object;
  let commits: readonly number[];

  beforeAll(async () => {
    await command.before(begun);
    const whole = new FileWorld(begun);
    expect(await whole.run(command, null)).toEqual([]);
    right = await whole.endState();
    expect(whole.commits).toBeGreaterThan(5);
    commits = upTo(whole.commits);
    whole.remove();
  });

  test.each(faults)('with $name at each of its commits', async (fault) => {
    // In a sample, each fault strikes different commits.
    for (const commit of sample(commits, 3 * faults.length, 3 * faults.indexOf(fault))) {
      const name = `${command.name}, ${fault.name} at commit ${commit}`;
      const world = new FileWorld(begun);
      const reasons = await world.run(command, { fault, commit });
      freeDisk();
      injected += 1;
      expect(reasons, name).toContain(fault.reason);
      expect(world.unrecorded, name).toEqual([]);
      expect(await world.drafts(), name).toEqual([]);
      const unexpected = (await world.run(command, null)).filter((reason) => !command.finished?.includes(reason));
      expect(unexpected, name).toEqual([]);
      expect(await world.endState(), name).toEqual(right);
      world.remove();
    }
  });
});

/** A model host that stores its state in real files. */
class FileWorld {
  /** Commits that the last run began. */
  commits = 0;
  /** Effects that began before their step was durably recorded as running. */
  readonly unrecorded: string[] = [];
  readonly #home = mkdtempSync(join(mountPoint, 'home-'));
  readonly #host: ModelHost;
  #pid = 2;

  constructor({ host, store }: Lab) {
    this.#host = structuredClone(host);
    const folder = join(this.#home, 'state');
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    const last = store.history.at(-1);
    if (last === undefined) return;
    const file = join(folder, `${String(last.version).padStart(10, '0')}.json`);
    const identifiers = createIdentifiers();
    const text = encodeStateFile(last, (content) => identifiers.sha256(content));
    writeFileSync(file, text, { mode: 0o600 });
  }

  /** The reason codes of all failures. */
  async run(
    command: ModelCase,
    wrong: { readonly fault: Fault; readonly commit: number } | null,
  ): Promise<readonly string[]> {
    this.commits = 0;
    const store = openFileStore(this.#home, { keep: 500, faults: this.#faults(wrong) });
    const ports = modelPorts(this.#host, { store, pid: (this.#pid += 1) });
    const reach = (point: string): Promise<void> => this.#look(point);
    const ended = await command.run(withCrashPoints<EnginePorts>(ports, { reach }));
    if (!ended.ok) return ended.failures.map(({ reason }) => reason);
    return ports.seen.flatMap((event) => {
      if (event.kind === 'node_failed') return [event.failure.reason];
      // The work was recorded, and a later commit made it durable.
      return event.kind === 'warning' && event.warning.reason === 'state_not_durable' ? ['state_not_durable'] : [];
    });
  }

  async endState(): Promise<object> {
    return endState(this.#host, await this.#document());
  }

  drafts(): Promise<readonly string[]> {
    return Promise.resolve(readdirSync(join(this.#home, 'state')).filter((name) => name.startsWith('.draft-')));
  }

  remove(): void {
    rmSync(this.#home, { recursive: true, force: true });
  }

  #faults(wrong: { readonly fault: Fault; readonly commit: number } | null): CommitFaults {
    return {
      before: (point) => {
        if (point === 'write') this.commits += 1;
        if (wrong === null || point !== wrong.fault.at) return;
        if (this.commits < wrong.commit || (this.commits > wrong.commit && !wrong.fault.lasts)) return;
        wrong.fault.strike(join(this.#home, 'state'));
      },
    };
  }

  async #document(): Promise<LabState | null> {
    const read = await openFileStore(this.#home).read();
    if (!read.ok) throw new Error(JSON.stringify(read));
    return read.value;
  }

  /** The latest state must show a step as running before its effect begins. */
  async #look(point: string): Promise<void> {
    const [, kind, uuid, disk] =
      /^before (?:nodeFiles|hypervisor|home)\.\w+ (\w+) (\S+)(?: (\S+))?$/u.exec(point) ?? [];
    if (kind === undefined) return;
    const steps = (await this.#document())?.operation?.steps ?? [];
    const isRunning = steps.some(
      ({ action, state }) =>
        state === 'running' &&
        action.kind === kind &&
        action.uuid === uuid &&
        (disk === undefined || ('disk' in action && action.disk === disk)),
    );
    if (!isRunning) this.unrecorded.push(point);
  }
}
