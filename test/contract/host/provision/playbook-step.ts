// Runs a playbook step with real Ansible. A stand-in for ssh runs each command here unless its route has a proxy, and
// a local shell stands in for the control node.
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { loadManifest } from '../../../../src/lab/manifest.ts';
import { readProvisioning } from '../../../../src/lab/provisioning.ts';
import { buildLaunch, runPlaybookOnHost } from '../../../../src/engine/provision/launch.ts';
import { RoundPayloads } from '../../../../src/engine/provision/payloads.ts';
import { createManifestFiles } from '../../../../src/host/project/manifest-files.ts';
import { createStepHost } from '../../../../src/host/provision/step-host.ts';
import { createIdentifiers } from '../../../../src/host/system/clock-ids.ts';
import { createPrograms } from '../../../../src/host/system/exec.ts';
import { ansibleScripts } from '../../../lab/provision/ansible-project.ts';
import { valueOf } from '../../../unit/engine/lab.ts';

// With -G, OpenSSH prints its effective configuration and does not connect.
export const sshStandIn = `#!/bin/sh
config=$(PATH=\${PATH#*:} ssh -G -F /dev/null "$@") || exit 255
case $config in *proxycommand* | *proxyjump*) exit 255 ;; esac
for command; do :; done
ROUTE=$(echo "$config" | sed -nE 's/^(user|hostname|port) //p; s,^identityfile .*/,,p' | xargs) exec sh -c "$command"
`;

/** Runs the first step of ROOT/project, whose nodes are `a` and `b`. Returns the exit status and the output. */
export async function runPlaybookStep(
  root: string,
  { generation = 0, results = [], onBoth = false, path = process.env.PATH },
) {
  writeFileSync(join(root, 'ssh'), sshStandIn, { mode: 0o755 });
  const env = {
    PATH: `${root}:${path}`,
    HOME: root,
    TMPDIR: join(root, 'tmp'),
  };
  const layout = {
    home: join(root, 'lab'),
    cache: join(root, 'cache'),
    runtimeDirectories: [],
    absolute: (path) => join(root, 'lab', path),
  };
  const stepHost = createStepHost(createPrograms(), env, layout, ansibleScripts);
  const ports = {
    layout,
    stepHost,
    guest: { awaitReady: async () => ({ ok: true, value: { info: {} } }) },
    clock: { now: () => new Date().toISOString(), monotonicMs: () => 0 },
    manifests: createManifestFiles(process.stdin),
    identifiers: createIdentifiers(),
  };
  const manifest = valueOf(await loadManifest(ports, { file: null, cwd: join(root, 'project') }));
  const provisioning = valueOf(await readProvisioning(ports, manifest, {}));
  const [a, b] = ['a', 'b'].map((name, index) => ({
    ...{
      name,
      uuid: `${name}${generation}`,
      address: `10.10.10.1${index}`,
      provisioning: { results },
      phase: 'committed',
      spec: { name, aliases: [`${name}-alias`] },
      vm: { state: 'complete', outputs: {} },
      sshPort: 2200 + index,
      labSettings: { envelope: { user: 'dba' } },
    },
    guestSetup: { outputs: { privateInterface: 'eth1' } },
  }));
  const applied = Object.fromEntries(manifest.desired.nodes.map((node) => [node.spec.name, node]));
  const secrets = { byStep: new Map(), inherited: new Map() };
  const run = { provisioning, secrets, signal: new AbortController().signal };
  const payloads = new RoundPayloads(ports);
  const context = { ports, run, state: { lab: { id: 'lab', applied }, nodes: { a, b } }, payloads };
  const job = { step: provisioning.steps[2], records: onBoth ? [a, b] : [a], attempt: { digest: 'digest' } };
  if (job.step.action.runOn === 'host') {
    let output = '';
    const end = await runPlaybookOnHost(context, job, { add: (text) => (output += text) });
    return { status: valueOf(end).status, output };
  }
  const { command, payload, variables } = valueOf(await buildLaunch(context, job, a));
  await writeFile(join(root, 'payload'), Readable.from(payload.read()).map(valueOf));
  await payloads.close();
  const shell = spawnSync('sh', ['-c', command, 'paddock', join(root, 'payload'), '\n'], {
    cwd: root,
    env: { ...env, ...variables },
    encoding: 'utf8',
  });
  return { status: shell.status, output: shell.stdout + shell.stderr };
}
