import { type ModelCli, modelCli } from '../../unit/cli/model-cli.ts';
import type { Lab } from '../../unit/engine/lab.ts';
import { killedLabs, type KillOptions } from './killed-labs.ts';

/** Like `killedLabs`, for a command line. */
export async function* killedClis(begun: ModelCli, line: string, options: KillOptions = {}) {
  const cliOn = (lab: Lab): ModelCli => {
    const cli = modelCli(lab);
    for (const [file, text] of begun.manifests) cli.manifests.set(file, text);
    return cli;
  };
  const command = (ports) => cliOn({ ...begun, ports }).run(line);
  for await (const { killed, label } of killedLabs(begun, command, options)) yield { cli: cliOn(killed), point: label };
}
