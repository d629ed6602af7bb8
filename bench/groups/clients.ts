// The overhead of the two other clients: the library, and the CLI with a lab on a server.
import { execFile, execFileSync } from 'node:child_process';
import { cpSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { buildSync } from 'esbuild';
import { absoluteSshFiles, sshArgv, sshControlArgv } from '../../src/core/guest/ssh.ts';
import { checkout } from '../../test/lab/checkout.ts';
import { openRemoteHosts, serverAddress } from '../../test/lab/remote/remote-hosts.ts';
import { until } from '../../test/lab/until.ts';
import { miniManifest, openMiniLab, rootSkipReason, run, type Runner } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import { targets } from '../targets.mjs';

export function clientSuites(options: Options): Suite[] {
  return [[library(options)], [remote(options)]];
}

/** The baseline is `ssh true` over an open connection. The first `exec` logs in and starts the worker, and is not timed. */
function library({ rounds }: Options): Measurement {
  return {
    groups: ['library'],
    rounds,
    rows: [{ name: 'Repeated exec in the library', series: 'exec', baseline: 'ssh' }],
    async open(subject) {
      const cli = await openMiniLab(subject, { manifest: miniManifest(1) });
      await run(cli, ['up']);
      const lab = await createRequire(import.meta.url)(subject.build.root).openLab({ cwd: cli.folder, env: cli.env });
      subject.defer(() => lab.dispose());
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
      subject.defer(() => execFileSync('ssh', sshControlArgv(socket, 'exit'), { stdio: 'ignore' }));
      await exec();
      return async () => {
        await subject.time('ssh', () => promisify(execFile)('ssh', reuse));
        await subject.time('exec', exec);
      };
    },
  };
}

/** The baseline is `status` of the same two mini nodes on the server, plus one `ssh true` over the delayed link. */
function remote({ rounds }: Options): Measurement {
  return {
    groups: ['remote'],
    rounds,
    skipReason: rootSkipReason,
    rows: [
      {
        name: 'Remote status with a 50 ms round trip',
        series: 'shared',
        baseline: 'byHand',
        target: targets.remoteStatus,
      },
      { name: 'Remote status with a new login', series: 'newLogin', baseline: 'byHand' },
    ],
    async open(subject) {
      const hosts = await openRemoteHosts();
      subject.defer(hosts.close);
      for (const part of ['dist', 'qemu', 'package.json']) {
        const installed = join(hosts.folder, 'paddock', part);
        rmSync(installed, { recursive: true });
        cpSync(join(subject.build.root, part), installed, { recursive: true });
      }
      const client: Runner = { run: (args, options) => hosts.start(args, options).finished };
      const delay = join(hosts.folder, 'delay.cjs');
      const entryPoints = [join(checkout, 'bench', 'groups', 'delay.program.ts')];
      buildSync({ entryPoints, outfile: delay, format: 'cjs', platform: 'node' });
      const link = hosts.start(['node', delay, '2200', serverAddress, '22', '50'], { timeoutMs: 3_600_000 });
      await until('the delayed link', () => link.stdout() !== '');
      hosts.write('paddock.yml', miniManifest(2));
      await run(client, ['paddock', 'up', '--lab', 'bench', '--remote', '127.0.0.1:2200']);
      return async () => {
        await subject.time('shared', () => run(client, ['paddock', 'status']));
        hosts.cut('client');
        await subject.time('newLogin', () => run(client, ['paddock', 'status']));
        await subject.time('byHand', () => {
          hosts.onServer(`.local/bin/node ${hosts.folder}/bin/paddock --home .paddock-remote/bench status`);
          return run(client, ['ssh', '-p', '2200', '127.0.0.1', 'true']);
        });
      };
    },
  };
}
