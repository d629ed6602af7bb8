import { execFile, execFileSync } from 'node:child_process';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { absoluteSshFiles, sshArgv, sshControlArgv } from '../src/core/guest/ssh.ts';
import { checkout } from '../test/lab/checkout.ts';
import { openLab } from '../test/lab/open-lab.ts';
import { timed } from './baseline.ts';
import { miniManifest, run } from './labs.ts';

/**
 * Times the library's `exec(['true'])` on a mini guest against `ssh true` over an open connection. The argument is the
 * number of rounds. An earlier round, which logs in and starts the worker, is not counted. Prints the times as JSON.
 */
const rounds = Number(process.argv[2]);
const times = { exec: [] as number[], ssh: [] as number[] };
const cli = openLab({ manifest: miniManifest(1) });

try {
  await run(cli, ['up']);
  const lab = await createRequire(import.meta.url)(checkout).openLab({ cwd: cli.folder, env: cli.env });
  const [{ ssh }] = (await lab.status()).nodes;
  const socket = join(cli.folder, 'ssh');
  const argv = (mode: 'open' | 'reuse') =>
    sshArgv(
      { ...ssh, uuid: cli.state().nodes.n0.uuid, control: { socket, mode } },
      absoluteSshFiles({ absolute: (path) => join(cli.home, path) }),
      { command: ['true'], terminal: false, connectTimeoutSeconds: 60 },
    );
  const exec = async () => {
    const { exitCode, stderr } = await lab.node('n0').exec(['true']);
    if (exitCode !== 0) throw new Error(`exec exited with ${exitCode}: ${stderr}`);
  };
  const reuse = argv('reuse');
  execFileSync('ssh', argv('open'), { stdio: 'ignore' });
  await exec();
  for (let round = 0; round < rounds; round += 1) {
    times.ssh.push(await timed(() => promisify(execFile)('ssh', reuse)));
    times.exec.push(await timed(exec));
  }
  execFileSync('ssh', sshControlArgv(socket, 'exit'), { stdio: 'ignore' });
  await lab.dispose();
} finally {
  await cli.close();
}
process.stdout.write(`${JSON.stringify(times)}\n`);
