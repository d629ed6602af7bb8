// The commands that take a lab, through the CLI and the library, on a lab of one node and on a large one.
import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { Lab } from '../../test/lab/open-lab.ts';
import { miniManifest, openMiniLab, run } from '../labs.ts';
import type { Measurement, Suite } from '../runner.ts';
import type { Subject } from '../subject.ts';
import { commands } from './command-table.ts';

const sizes = {
  small: { nodes: 1, snapshots: 1, otherLabs: 0 },
  large: { nodes: 20, snapshots: 50, otherLabs: 50 },
};
const playbook = '- { hosts: n0, gather_facts: false, tasks: [{ raw: "true" }] }\n';

export function commandSuites(): Suite[] {
  return [[everyCommand()]];
}

function everyCommand(): Measurement {
  return {
    groups: ['commands'],
    rounds: 1,
    aloneReason: 'its baseline is a smaller lab',
    rows: commands
      .flatMap(({ line, call }) => [`CLI: ${line}`, ...(call ? [`Library: ${line}`] : [])])
      .map((name) => ({ name, series: `large ${name}`, baseline: `small ${name}` })),
    open: (subject) => async () => {
      for (const [label, size] of Object.entries(sizes)) {
        const cli = await openFilledLab(subject, size);
        await runLines(cli, 'up', 'up');
        await timeCommands(subject, label, cli);
        await cli.close();
      }
    },
  };
}

async function timeCommands(subject: Subject, label: string, cli: Lab): Promise<void> {
  const library = createRequire(import.meta.url)(subject.build.root);
  const lab = await library.openLab({ cwd: cli.folder, env: cli.env, file: cli.manifest });
  subject.defer(() => lab.dispose());
  // The first query starts the library's process.
  await lab.status();
  for (const { line, call, before = [], after = [] } of commands) {
    const clients = { CLI: () => runLines(cli, line), ...(call && { Library: () => call(lab) }) };
    for (const [client, work] of Object.entries(clients)) {
      await runLines(cli, ...before);
      const result = await subject.time(`${label} ${client}: ${line}`, work);
      // The guests of a clone would slow the later commands.
      if (line.startsWith('clone')) await (result?.dispose() ?? runLines(cli, 'purge --lab copy --yes'));
      await runLines(cli, ...after);
    }
  }
}

/** All nodes are stopped, also in the snapshots. Each other lab has one node. */
async function openFilledLab(subject: Subject, size: (typeof sizes)['small']): Promise<Lab> {
  const manifest = miniManifest(size.nodes).replace('nodename: n0', 'nodename: n0, vm_ports: ["auto:80"]');
  const lab = (await openMiniLab(subject, { manifest })).with({ env: { PADDOCK_HOME: undefined } });
  writeFileSync(join(lab.folder, 'site.yml'), playbook);
  await runLines(lab, 'up n0', 'stop', 'export other.tar');
  await runLines(lab, 'up', 'stop');
  for (let index = 0; index < size.otherLabs; index += 1)
    await runLines(lab, `import other.tar --lab other-${index} --no-start`);
  for (let index = 0; index < size.snapshots; index += 1) await runLines(lab, `snapshot save s${index}`);
  return lab;
}

async function runLines(lab: Lab, ...lines: readonly string[]): Promise<void> {
  for (const line of lines) await run(lab, line.split(' '));
}
