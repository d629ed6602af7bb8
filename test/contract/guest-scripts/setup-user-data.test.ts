import { spawnSync } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { guestScripts } from '../../../src/core/guest/scripts.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { needs } from '../../setup/needs.ts';
import { readScripts } from './guest-root.ts';

const present = process.platform === 'linux' && spawnSync('python3', ['--version']).status === 0;

let root = '';

/** A directory that simulates the guest root after cloud-init has finished. */
beforeEach(() => {
  root = temporaryDirectory('paddock-user-data-');
  for (const directory of ['bin', 'run', 'var/log', 'work']) mkdirSync(join(root, directory), { recursive: true });
  writeFileSync(join(root, 'bin', 'cloud-init'), '#!/bin/sh\n');
  chmodSync(join(root, 'bin', 'cloud-init'), 0o755);
  writeFileSync(join(root, 'run', 'result.json'), '{}');
});

/** Runs the user data stage with the given cloud-init errors and output log, and returns its output lines. */
function setUp(
  errors: { readonly [stage: string]: readonly string[] },
  log: readonly string[] | null,
  { isFirstBoot = true } = {},
): string[] {
  const stages = Object.entries(errors).map(
    ([stage, each]) => [stage, { errors: each, start: 1, finished: 2 }] as const,
  );
  if (isFirstBoot) rmSync(join(root, 'var/paddock'), { recursive: true, force: true });
  writeFileSync(
    join(root, 'run', 'status.json'),
    JSON.stringify({ v1: { ...Object.fromEntries(stages), stage: null } }),
  );
  if (log !== null) writeFileSync(join(root, 'var/log/cloud-init-output.log'), `${log.join('\n')}\n`);
  const text = readScripts(...guestScripts['set-up']);
  const moved = text
    .replaceAll('/run/cloud-init/', `${root}/run/`)
    .replaceAll('/var/log/', `${root}/var/log/`)
    .replaceAll('/var/lib/paddock', `${root}/var/paddock`);
  writeFileSync(join(root, 'work/script'), moved);
  rmSync(join(root, 'work/user_data.limited'), { force: true });
  const input = 'paddock-set-up 1\nuuid u\nspec-hash h\nuser dba\nstage user_data d\nuser-data abc\n';
  const env = { ...process.env, PATH: `${root}/bin:${process.env['PATH'] ?? ''}`, LC_ALL: 'C' };
  const ran = spawnSync('sh', [join(root, 'work/script')], { input, env, encoding: 'utf8', timeout: 60_000 });
  return `${ran.stdout}${ran.stderr}`.trimEnd().split('\n');
}

const begin = (stage: string) =>
  `Cloud-init v. 22.4.2 running '${stage}' at Mon, 01 Jan 2026 00:00:00 +0000. Up 9 seconds.`;
const own = (level: string, text: string) => `2026-01-01 00:00:00,123 - util.py[${level}]: ${text}`;
const scripts = "('scripts_user', RuntimeError('Runparts: 1 failures (user-data) in 1 attempted commands'))";
const warned = (text: string) => [`warning user_data cloud-init ${text}`, 'done user_data limited d'];

describe('user data', needs('python3 on Linux', present), () => {
  it('causes no warning on success, and keeps no record of mere warnings', () => {
    const log = [begin('modules:final'), 'hello', own('WARNING', 'deprecated')];
    expect(setUp({ init: [], 'modules-final': [] }, log)).toEqual(['done user_data ok d']);
    expect(existsSync(join(root, 'var/paddock/user-data-errors'))).toBe(false);
  });

  it('reports a failure with its stage and last output line', () => {
    const log = [
      begin('init'),
      'not of this stage',
      begin('modules:final'),
      'first',
      '  gr\u00fc\u00dfe from \tthe script  ',
      '',
      own('WARNING', 'Failed running /var/lib/cloud/instance/scripts/user-data [3]'),
      own('WARNING', 'Running module scripts-user failed'),
      'of something that ran later',
      'Cloud-init v. 22.4.2 finished at Mon, 01 Jan 2026 00:00:00 +0000. Datasource DataSourceNoCloud',
      'after it',
    ];
    expect(setUp({ init: [], 'modules-final': [scripts] }, log)).toEqual(
      warned(`modules-final: ${scripts}; its last output: gr\u00fc\u00dfe from the script`),
    );
  });

  it('reports the output of a failed command instead of cloud-init network messages', () => {
    const failed = (stderr: string) =>
      `('bootcmd', ProcessExecutionError("Unexpected error while running command.\\nCommand: ['/bin/sh', '/tmp/tmpr_gy0y4f.sh']\\nExit code: 1\\nReason: -\\nStdout: -\\nStderr: ${stderr}"))`;
    const log = [begin('init'), 'ci-info: +-------+------+'];
    const first = `init: ('bootcmd', ProcessExecutionError("Unexpected error while running command. Exit code: 1`;
    expect(setUp({ init: [failed('-')] }, log)).toEqual(warned(first));
    expect(setUp({ init: [failed('no')] }, log)).toEqual(warned(`${first} Stderr: no"))`));
  });

  it('is evaluated for the latest boot only', () => {
    const fails = own('WARNING', 'Failed running user-data [3]');
    const log = [begin('modules:final'), 'earlier', fails, begin('modules:final'), 'later', fails];
    expect(setUp({ 'modules-final': [scripts] }, log)[0]).toContain('; its last output: later');
    const silent = [begin('modules:final'), 'earlier', fails, begin('modules:final'), fails];
    expect(setUp({ 'modules-final': [scripts] }, silent)).toEqual(warned(`modules-final: ${scripts}`));
  });

  it('reports failures without output or with an unknown stage', () => {
    expect(setUp({ 'modules-final': [scripts] }, null)).toEqual(warned(`modules-final: ${scripts}`));
    expect(setUp({ odd: ['boom'] }, ['outside', begin('modules:final'), 'inside'])).toEqual(warned('odd: boom'));
  });

  it.each(['PYTHON', ' PYTHON -s', '/usr/bin/env PYTHON'])('is read without python3 if cloud-init has #!%s', (line) => {
    const python = spawnSync('python3', ['-c', 'import sys; print(sys.executable)'], { encoding: 'utf8' }).stdout;
    symlinkSync(python.trim(), join(root, 'platform-python'));
    writeFileSync(join(root, 'bin', 'cloud-init'), `#!${line.replace('PYTHON', `${root}/platform-python`)}\n`);
    writeFileSync(join(root, 'bin', 'python3'), '#!/bin/sh\nexit 127\n', { mode: 0o755 });
    expect(setUp({ init: ['boom'] }, null)).toEqual(warned('init: boom'));
  });

  it('keeps text outside ASCII with the default encoding of Python 3.6', () => {
    writeFileSync(join(root, 'bin', 'cloud-init'), '#!/usr/bin/env PYTHONUTF8=0 PYTHONCOERCECLOCALE=0 python3\n');
    expect(setUp({ init: ['d\u00e9faut'] }, [begin('init'), 'gr\u00fc\u00dfe'])).toEqual(
      warned('init: d\u00e9faut; its last output: gr\u00fc\u00dfe'),
    );
  });

  it('has long output truncated to one line', () => {
    const [warning = ''] = setUp({ init: [`a\n${'e'.repeat(500)}`] }, [begin('init'), 'o'.repeat(500)]);
    expect(warning).toMatch(/^warning user_data cloud-init init: e{100,150}; its last output: o{100,130}$/u);
    expect(warning.length).toBeLessThan(310);
  });

  it('keeps the errors of the first boot until the user deletes them', () => {
    const record = join(root, 'var/paddock/user-data-errors');
    setUp({ init: ['boom'] }, null);
    expect(setUp({ init: [] }, null, { isFirstBoot: false })).toEqual(warned('init: boom'));
    rmSync(record);
    // A node of an earlier release is in the same state.
    expect([setUp({ init: ['boom'] }, null, { isFirstBoot: false }), existsSync(record)]).toEqual([
      warned('init: boom'),
      false,
    ]);
  });

  it('causes a warning if its status is unavailable', () => {
    setUp({}, null);
    rmSync(join(root, 'run', 'status.json'));
    writeFileSync(join(root, 'run', 'status.json'), 'no json');
    const ran = spawnSync('sh', [join(root, 'work/script')], {
      input: 'paddock-set-up 1\nuuid u\nspec-hash h\nuser dba\nstage user_data d\nuser-data abc\n',
      env: { ...process.env, PATH: `${root}/bin:${process.env['PATH'] ?? ''}` },
      encoding: 'utf8',
    });
    expect(ran.stdout).toMatch(
      /^warning user_data cannot read the cloud-init status \(json\.decoder\.JSONDecodeError/u,
    );
  });
});
