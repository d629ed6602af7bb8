import { PassThrough } from 'node:stream';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { qemuConsole } from '../../../../../src/backends/qemu/process/console.ts';
import { type BackendFixture, must, runningStep } from '../../hypervisor/fixture.ts';

interface Terminal {
  readonly input: PassThrough & { setRawMode: (...modes: readonly boolean[]) => never };
  readonly output: PassThrough;
  /** Every change of raw mode, in order. */
  readonly raw: readonly boolean[];
  readonly shown: () => string;
}

function terminal(): Terminal {
  const raw: boolean[] = [];
  const setRawMode = (...modes: readonly boolean[]): never => {
    raw.push(...modes);
    return undefined as never;
  };
  const input = Object.assign(new PassThrough(), { setRawMode });
  const output = new PassThrough();
  let shown = '';
  output.on('data', (bytes: Buffer) => {
    shown += bytes.toString('utf8');
  });
  return { input, output, raw, shown: () => shown };
}

/** The console contract, shared by the fake and real QEMU. */
export function consoleContract(kind: string, make: () => BackendFixture): void {
  describe(`the console of the ${kind} QEMU`, () => {
    let bench: BackendFixture;
    beforeEach(async () => {
      bench = make();
      must(await bench.launch());
    });
    afterEach(() => {
      bench.cleanUp();
    });

    const attach = (at: Terminal, signal = new AbortController().signal) =>
      qemuConsole(at).attach(bench.target, signal);

    test('the escape key detaches and restores the terminal without affecting the VM', async () => {
      const user = terminal();
      const attached = attach(user);
      user.input.write('\r\u001d');
      expect(await attached).toEqual({ ok: true, value: 'left' });
      expect(user.raw).toEqual([true, false]);
      expect(user.input.listenerCount('data')).toBe(0);
      expect(await bench.hypervisor.observe(bench.target)).toMatchObject({ kind: 'running' });
      const again = terminal();
      const second = attach(again);
      again.input.write('\u001d');
      expect(await second).toEqual({ ok: true, value: 'left' });
    });

    test('a second client is told that the console is in use', async () => {
      const first = terminal();
      const attached = attach(first);
      await expect.poll(async () => (await attach(terminal())).ok).toBe(false);
      expect(await attach(terminal())).toMatchObject({ failures: [{ reason: 'console_busy' }] });
      first.input.write('\u001d');
      await attached;
    });

    test('detaches on end of input, abort or VM exit', async () => {
      const piped = terminal();
      piped.input.end('ls\n');
      expect(await attach(piped)).toEqual({ ok: true, value: 'input_ended' });
      const controller = new AbortController();
      const aborted = attach(terminal(), controller.signal);
      controller.abort();
      expect(await aborted).toEqual({ ok: true, value: 'aborted' });
      const watched = terminal();
      const watching = attach(watched);
      await expect.poll(() => watched.input.readableFlowing).toBe(true);
      must(await bench.hypervisor.stop(runningStep({ kind: 'stop_vm', force: true }), bench.target));
      expect(await watching).toEqual({ ok: true, value: 'vm_ended' });
      expect(await attach(terminal())).toMatchObject({ failures: [{ reason: 'vm_unreachable' }] });
    });
  });
}
