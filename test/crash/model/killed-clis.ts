import { type ModelCli, modelCli } from '../../unit/cli/model-cli.ts';
import type { Lab } from '../../unit/engine/lab.ts';
import { killedLabs, type KillOptions } from './killed-labs.ts';

/** Like `killedLabs`, for a command line. */
export async function* killedClis(begun: ModelCli, line: string, options: KillOptions = {}) {
  const command = (ports) => cliOn({ ...begun, ports }, begun).run(line);
  for await (const { killed, label } of killedLabs(begun, command, options))
    yield { cli: cliOn(killed, begun), point: label };
}

/** A command line for `lab`, with the manifests of another. */
export function cliOn(lab: Lab, { manifests }: ModelCli): ModelCli {
  const cli = modelCli(lab);
  for (const [file, text] of manifests) cli.manifests.set(file, text);
  return cli;
}
