// A `copy` step streams its files. A local shell stands in for ssh.
import { truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { RoundPayloads } from '../../../../src/engine/provision/payloads.ts';
import { pack } from '../../../../src/host/provision/files.ts';
import { runStepInGuest } from '../../../../src/host/ssh/steps.ts';
import { createPrograms } from '../../../../src/host/system/exec.ts';
import { fixtureTarget, openScriptFixture, shippedScripts } from '../../guest-scripts/script-fixture.ts';

const mib = 2 ** 20;

test('a file of 400 MiB reaches a slow guest without being held in memory', async () => {
  const { folder, world, program } = openScriptFixture();
  const redirect = `s,/var/lib/,${folder}/var/,g; s,/run/,${folder}/run/,g`;
  program('ssh', `for last; do :; done; sleep 2; exec sh -c "$(printf %s "$last" | sed '${redirect}')"`);
  const env = { PATH: `${folder}/bin:${process.env['PATH']}`, HOME: folder };
  const relay = (request) => createPrograms().relay({ ...request, executable: join(folder, 'bin/ssh'), env });
  const deps = { ...world, programs: { ...world.programs, relay }, scriptsDirectory: shippedScripts };
  const path = join(folder, 'large');
  writeFileSync(path, '');
  truncateSync(path, 400 * mib);

  const before = process.memoryUsage.rss();
  let peak = before;
  const timer = setInterval(() => (peak = Math.max(peak, process.memoryUsage.rss())), 10);
  onTestFinished(() => clearInterval(timer));
  const reports = [];
  const events = { emit: ({ progress }) => reports.push(progress) };
  const payloads = new RoundPayloads({ stepHost: { pack }, clock: world.clock, events });
  const { value: payload } = await payloads.open({ subject: 'step a', path, source: 'file', excluded: [] });
  const command = `test "$(wc -c <"$1")" = ${400 * mib}`;
  const work = { command, payload, variables: {}, timeoutSeconds: 300, key: 'key', sudo: false };
  const { signal } = new AbortController();
  const end = await runStepInGuest(deps, fixtureTarget, { id: 'a', work, signal, onOutput: () => undefined });
  await payloads.close();

  expect(end).toMatchObject({ value: { kind: 'exit', status: 0 } });
  expect(reports.at(-1)).toMatchObject({ verb: 'sent', receivedBytes: 400 * mib, ended: true });
  expect((peak - before) / mib).toBeLessThan(150);
});
