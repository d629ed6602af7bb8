import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { work } from '../../../../src/operations/inspect/work.ts';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { ok } from '../../../../src/core/errors/result.ts';
import { labPaths } from '../../../../src/core/state/paths.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { createLogFiles } from '../../../../src/host/state/logs.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { lab, oneNode, upRequest } from '../../engine/lab.ts';
import { contextOf } from '../model-cli.ts';
import { runningLab } from '../snapshot-lab.ts';

test('logs tells a log that was never written from an empty one', async () => {
  const cli = await runningLab(oneNode);
  const home = temporaryDirectory('logs-');
  const layout = { ...cli.ports.layout, absolute: (path) => join(home, path) };
  const context = { ...contextOf(cli), ports: async () => ok({ ...cli.ports, layout, logs: createLogFiles() }) };
  const read = () => work['node log']({ node: 'meta', source: 'provision', lines: 10 }, context);
  expect(await read()).toMatchObject({ failures: [{ reason: 'log_absent', node: 'meta', source: 'provision' }] });
  const log = layout.absolute(labPaths.provisionLog(cli.state().nodes.meta.folder));
  mkdirSync(dirname(log), { recursive: true });
  writeFileSync(log, '');
  expect(await read()).toMatchObject({ value: { text: '' } });
});

// A command gets this far if the lab is purged after its applied configuration was chosen in place of a manifest.
test.each(['up', 'reload', 'resize', 'recreate'])(
  '%s has nothing to apply without a manifest or a lab',
  async (command) => {
    const { ports, host } = lab();
    const { failures } = await converge(ports, upRequest(null, { command }));
    expect(failures.map((each) => describeFailure(each))).toMatchObject([
      { reason: 'nothing_desired', next: [['init']] },
    ]);
    expect(host.effects).toEqual([]);
  },
);
