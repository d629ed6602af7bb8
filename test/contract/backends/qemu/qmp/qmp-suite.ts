import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { queryIdentity, openQmp, type QmpClient } from '../../../../../src/backends/qemu/monitor/qmp.ts';

/** A paused QEMU that listens on both monitors. */
export interface QmpSubject {
  readonly monitor: string;
  readonly probe: string;
  readonly uuid: string;
  readonly name: string;
  readonly stop: () => Promise<void>;
}

const timeoutMs = 10_000;

async function opened(path: string): Promise<QmpClient> {
  const client = await openQmp(path, timeoutMs);
  if (!client.ok) throw new Error(JSON.stringify(client.error));
  return client.value;
}

/** The QMP contract, shared by the fake and real QEMU. */
export function qmpContract(kind: string, start: () => Promise<QmpSubject>): void {
  describe(`QMP of the ${kind} QEMU`, () => {
    let subject: QmpSubject;
    beforeEach(async () => {
      subject = await start();
    });
    afterEach(async () => {
      await subject.stop();
    });

    test('reports its identity and paused status', async () => {
      expect(await queryIdentity(subject.probe, subject, timeoutMs)).toMatchObject({ qmp: 'ours', paused: true });
      const foreign = { uuid: '00000000-0000-4000-8000-000000000000', name: subject.name };
      expect(await queryIdentity(subject.probe, foreign, timeoutMs)).toMatchObject({ qmp: 'other_uuid' });
      const renamed = { uuid: subject.uuid, name: 'another' };
      expect(await queryIdentity(subject.probe, renamed, timeoutMs)).toMatchObject({ qmp: 'other_uuid' });
    });

    test('matches replies to consecutive commands', async () => {
      const client = await opened(subject.monitor);
      expect(await client.execute('query-status', { timeoutMs })).toMatchObject({
        ok: true,
        value: { running: false },
      });
      expect(await client.execute('query-name', { timeoutMs })).toMatchObject({
        ok: true,
        value: { name: subject.name },
      });
      client.close();
    });

    test('remains usable after an unknown command', async () => {
      const client = await opened(subject.monitor);
      const refused = await client.execute('make-coffee', { timeoutMs });
      expect(refused).toMatchObject({ ok: false, error: { kind: 'refused', errorClass: 'CommandNotFound' } });
      expect((await client.execute('query-status', { timeoutMs })).ok).toBe(true);
      client.close();
    });

    test('delivers events', async () => {
      const client = await opened(subject.monitor);
      await client.execute('cont', { timeoutMs });
      expect(client.takeEvents().map((one) => one.event)).toContain('RESUME');
      expect(client.takeEvents()).toEqual([]);
      client.close();
    });

    test('serves one client at a time, and the next when the first has left', async () => {
      const first = await opened(subject.probe);
      const second = await openQmp(subject.probe, 300);
      expect(second).toMatchObject({ ok: false, error: { kind: 'silent', phase: 'greeting' } });
      expect(await queryIdentity(subject.monitor, subject, timeoutMs)).toMatchObject({ qmp: 'ours' });
      first.close();
      expect(await queryIdentity(subject.probe, subject, timeoutMs)).toMatchObject({ qmp: 'ours' });
    });

    test('exits on quit, whether or not the reply arrives', async () => {
      const client = await opened(subject.monitor);
      const answer = await client.execute('quit', { timeoutMs });
      if (!answer.ok) expect(answer.error.kind).toBe('outcome_unknown');
      expect(await client.execute('query-status', { timeoutMs: 2_000 })).toMatchObject({ ok: false });
      await expect.poll(async () => (await openQmp(subject.monitor, 500)).ok, { timeout: timeoutMs }).toBe(false);
      expect(await queryIdentity(subject.monitor, subject, 500)).toMatchObject({ qmp: 'no_listener' });
    });
  });
}
