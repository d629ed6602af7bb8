// The action's script runs with stand-ins for npm, paddock, sudo and sysctl, and with a plain file for /dev/kvm.
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { checkout } from '../../lab/checkout.ts';

function prepare(environment: string | undefined, setupStatus = 0) {
  const runner = temporaryDirectory('paddock-runner-');
  const bin = join(runner, 'paddock', 'bin');
  mkdirSync(bin, { recursive: true });
  const record = 'echo "${0##*/} $*" >>"$RUNNER_TEMP/calls"';
  const commands = { npm: '', paddock: `${record}; exit ${setupStatus}`, sudo: record, sysctl: 'echo 1' };
  for (const [name, text] of Object.entries(commands))
    writeFileSync(join(bin, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  writeFileSync(join(runner, 'kvm'), '');
  // Root can write any file, so the test for write access becomes one for a mode that the file lacks.
  const script = readFileSync(join(checkout, 'scripts', 'prepare-runner.sh'), 'utf8')
    .replace('-w /dev/kvm', '-x /dev/kvm')
    .replaceAll('/dev/kvm', 'kvm');
  const env = {
    PATH: `${bin}:/usr/bin:/bin`,
    HOME: runner,
    RUNNER_ENVIRONMENT: environment,
    RUNNER_TEMP: runner,
    GITHUB_PATH: join(runner, 'path'),
    GITHUB_OUTPUT: join(runner, 'output'),
  };
  const { status, stdout } = spawnSync('sh', ['-c', script], { cwd: runner, env, encoding: 'utf8' });
  const calls = readFileSync(join(runner, 'calls'), 'utf8').trim().split('\n');
  return { status, calls, annotations: stdout.match(/(?<=^::)\w+/gmu) ?? [] };
}

test.each(['self-hosted', undefined])('a runner of the kind %s is only checked', (environment) => {
  expect(prepare(environment)).toEqual({ status: 0, calls: ['paddock setup'], annotations: ['warning', 'warning'] });
});

test('a self-hosted runner without the tools fails the job', () => {
  expect(prepare('self-hosted', 2)).toEqual({ status: 1, calls: ['paddock setup'], annotations: ['error'] });
});

test('a runner that GitHub discards gets the tools, KVM and user namespaces', () => {
  expect(prepare('github-hosted')).toEqual({
    status: 0,
    annotations: [],
    calls: [
      'paddock setup --yes',
      'sudo tee /etc/udev/rules.d/99-paddock-kvm.rules',
      'sudo udevadm control --reload-rules',
      'sudo chmod 0666 kvm',
      'sudo sysctl -q kernel.apparmor_restrict_unprivileged_userns=0',
    ],
  });
});
