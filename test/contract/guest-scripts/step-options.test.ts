// The launch text of steps with options, from a manifest and real files, run by this host's shell and tar.
import { execFileSync, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import { loadManifest } from '../../../src/lab/manifest.ts';
import { readProvisioning } from '../../../src/lab/provisioning.ts';
import { ok } from '../../../src/core/errors/result.ts';
import { renderStepInput } from '../../../src/core/provision/launch.ts';
import { executeCommand, shellStep } from '../../../src/core/provision/shell-commands.ts';
import { planNodeSteps } from '../../../src/core/provision/status.ts';
import { sentTree } from '../../../src/core/provision/trees.ts';
import { checkSteps } from '../../../src/engine/provision/preflight.ts';
import { createManifestFiles } from '../../../src/host/project/manifest-files.ts';
import { createIdentifiers } from '../../../src/host/system/clock-ids.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { reasonsOf, valueOf } from '../../unit/engine/lab.ts';
import { copyLaunch } from './copy-launch.ts';
import { packed } from '../host/provision/packed.ts';

let cwd = '';
const sh = (script: string) => execFileSync('sh', ['-ec', `umask 022; ${script}`], { cwd, encoding: 'utf8' });
const write = (name: string, data: string | Uint8Array) => writeFileSync(join(cwd, name), data);

beforeEach(() => {
  cwd = temporaryDirectory('paddock-step-options-');
  sh('mkdir home');
});

async function read(step: object, vars = {}) {
  const all = {
    vars: { ...vars, vm_provision: [{ name: 'a', ...step }] },
    hosts: { '10.10.10.10': { nodename: 'a' } },
  };
  write('paddock.yml', JSON.stringify({ all }));
  const layout = { home: '/nonexistent', cache: '/nonexistent' };
  const ports = { manifests: createManifestFiles(process.stdin), identifiers: createIdentifiers(), layout };
  return readProvisioning(ports, valueOf(await loadManifest(ports, { file: null, cwd })), {});
}

async function contentOf(provisioning, step) {
  const { action } = step;
  if (action.kind === 'script') return { command: executeCommand(action.bytes, step), payload: action.bytes };
  if (action.kind !== 'copy') return shellStep(action, step);
  return { command: copyLaunch(action), payload: await packed(sentTree(provisioning, step)) };
}

/** Evaluates the launch text as run-step.sh does. */
async function run(definition: object, vars = {}) {
  const provisioning = valueOf(await read(definition, vars));
  const [, , step] = provisioning.steps;
  const { command, payload } = await contentOf(provisioning, step);
  sh('rm -f payload');
  write('payload', payload);
  const [, text, ...rest] = renderStepInput({ command, variables: step.env, login: step.login }, 0).split('\n');
  expect(rest).toEqual(['']);
  const home = join(cwd, 'home');
  const options = { cwd: home, env: { PATH: process.env.PATH, HOME: home }, encoding: 'utf8', timeout: 300_000 };
  const argv = ['-c', 'umask 022; eval "$3"', 'paddock', join(cwd, 'payload'), '\n', text];
  const { status, stdout } = spawnSync('sh', argv, options);
  return { status, stdout };
}

describe.each([false, true])('args with login: %s', (login) => {
  const body = 'printf "<%s>" "$#" "$@"';
  const words = ['a b', '', `it's "$HOME" $(id) *`, 'é\nx', '-n'];

  test.each([{ script: 'plain' }, { script: 'shebang' }, { run: body }, { run: `#!/bin/sh\n${body}` }])(
    '%j',
    async (action) => {
      write('plain', body);
      write('shebang', `#!/bin/sh -u\n${body}`);
      const output = async (args) => (await run({ ...action, login, args, env: { WHO: 'x y' } })).stdout;
      expect(await output(words)).toBe(`<5><${words.join('><')}>`);
      expect(await output(String.raw`a 'b c' "$WHO" \$WHO $(echo d e) "$3"`)).toBe('<7><a><b c><x y><$WHO><d><e><>');
      expect(await output([])).toBe('<0>');
    },
  );
});

describe.each([false, true])("a PATH without the guest's programs, with login: %s", (login) => {
  const body = 'echo "$PATH"; own';

  test.each([{ run: body }, { run: `#!/bin/sh\n${body}` }, { wait: body }, { script: 's', args: 'x' }])(
    '%j',
    async (action) => {
      write('s', body);
      sh(String.raw`mkdir bin; printf '#!/bin/sh\necho found\n' >bin/own; chmod +x bin/own`);
      const PATH = `${cwd}/bin:$PATH`;
      expect(await run({ ...action, login, env: { PATH } })).toEqual({ status: 0, stdout: `${PATH}\nfound\n` });
    },
  );
});

test.each([{ copy: 'later', to: '.' }, { script: 'later' }, { playbook: 'later' }])(
  'a manual step needs its file only to run: %j',
  async (action) => {
    expect(reasonsOf(await read(action))).toEqual(['step_file_unusable']);
    const manual = { ...action, manual: true };
    const check = async (due) =>
      checkSteps({ stepHost: { requireAnsible: () => ok() } }, valueOf(await read(manual)), due);
    expect((await check([])).ok).toBe(true);
    expect(reasonsOf(await check([{ step: 'a', node: 'a' }]))).toEqual(['step_file_unusable']);

    write('later', 'true');
    expect((await check([{ step: 'a', node: 'a' }])).ok).toBe(true);
    const digest = valueOf(await read(manual)).steps[2].digests.get('a');
    sh('rm later');
    const record = { provisioning: { results: [{ step: 'a', digest, status: 'done' }] } };
    expect(planNodeSteps(valueOf(await read(manual)), 'a', record)).toMatchObject([{ name: 'a', status: 'done' }]);
  },
);

describe('a login shell', () => {
  beforeEach(() => {
    write('home/.bash_profile', 'export FROM=profile WHO=profile; greet() { echo "$FROM $WHO"; }; false');
    write('home/.bash_logout', 'exit 9');
  });

  test('reads the profile, and a script without #! continues after errors in Bash', async () => {
    write('s', 'false\n[[ $1 == x ]] && greet\nexit 4\n');
    expect(await run({ script: 's', login: true, args: 'x', env: { WHO: "it's\nme" } })).toEqual({
      status: 4,
      stdout: "profile it's\nme\n",
    });
  });

  test.each([
    [{ run: 'greet; false; echo later' }, 1, 'profile profile\n'],
    [{ run: 'set +e; false; echo later; exit 0' }, 0, 'later\n'],
    [{ run: '#!/bin/sh\nfalse; echo "$FROM ${PADDOCK_LAUNCH-unset}"' }, 0, 'profile unset\n'],
    [{ wait: 'greet' }, 0, 'profile profile\n'],
  ])('%j', async (action, status, stdout) => {
    expect(await run({ ...action, login: true })).toEqual({ status, stdout });
  });
});

describe('a copy', () => {
  const list = (format: string) =>
    sh(`cd home; find . -mindepth 1 -printf '%P ${format}\\n' | LC_ALL=C sort`).trimEnd().split('\n');
  const digestOf = async (step: object) => valueOf(await read(step)).steps[2].digests.get('a');

  beforeEach(() => {
    sh(
      `mkdir -p d/sub; echo 1 >d/f; echo 2 >'d/sub/-a\nb'; ln d/f d/hard; echo 3 >outside; ln -s ${cwd}/outside d/link`,
    );
  });

  test('leaves out excluded files, which count for neither the size nor the digest', async () => {
    const step = { copy: 'd/', to: '.', exclude: ['*.log', '!keep.log', './f', 'build/', '#*', '.git', 'sub/-*'] };
    sh('cd d; touch keep.log X.LOG sub/f build');
    const before = await digestOf(step);
    sh('cd d; mkdir .git sub/build; truncate -s 1T .git/pack sub/build/o sub/a.log; touch "#x#"');
    expect(await digestOf(step)).toBe(before);
    expect((await run(step)).status).toBe(0);
    expect(list('%y')).toEqual(['X.LOG f', 'build f', 'hard f', 'keep.log f', 'link l', 'sub d', 'sub/f f']);
    expect(sh('cat home/hard')).toBe('1\n');
    expect(await digestOf({ ...step, exclude: [...step.exclude, 'hard'] })).not.toBe(before);
  });

  test('leaves out the secret files of vm_env', async () => {
    await run({ copy: 'd/', to: '.', exclude: 'sub' }, { vm_env: { TOKEN: { from_file: 'd/f' } } });
    expect(list('%y')).toEqual(['link l']);
  });

  test('of a file refuses exclude', async () => {
    expect(reasonsOf(await read({ copy: 'd/f', to: '.', exclude: 'f' }))).toEqual(['step_file_unusable']);
  });

  test('sets the mode of its own files only, whatever their mode on the host', async () => {
    const step = { copy: 'd', to: '.', mode: 664 };
    sh('mkdir home/d; touch home/d/other');
    expect((await run(step)).status).toBe(0);
    expect(sh('cd home/d; stat -c %a f hard sub/* sub other ../../outside; cat f')).toBe(
      '664\n664\n664\n755\n644\n644\n1\n',
    );
    const before = await digestOf(step);
    sh('chmod 700 d/f');
    expect(await digestOf(step)).toBe(before);
  });

  test('sets the mode of a new and of an existing file, and returns to the default without the option', async () => {
    const modes = [];
    for (const mode of ['0400', '0666', undefined]) {
      await run({ copy: 'd/f', to: 'new/', mode });
      modes.push(sh('stat -c %a home/new/f; cat home/new/f'));
    }
    expect(modes).toEqual(['400\n1\n', '666\n1\n', '644\n1\n']);
  });

  test('gives the owner its files and the directories that it creates', { tags: ['root'] }, async () => {
    sh('mkdir -p home/old/sub; touch home/old/other home/file');
    const steps = [
      { copy: 'd/', to: 'old', exclude: ['-*', 'hard'] },
      { copy: 'd/sub', to: 'a/b', mode: 4755 },
      { copy: 'd/f', to: 'c/d/' },
      { copy: 'd/f', to: 'file' },
    ];
    for (const step of steps) expect((await run({ ...step, owner: '12:34' })).status).toBe(0);
    expect(sh('find home outside ! -uid 12 -o ! -gid 34 | sort')).toBe(
      'home\nhome/old\nhome/old/other\nhome/old/sub\noutside\n',
    );
    expect(sh('stat -c %a home/a/b/sub/*; cat home/file home/c/d/f')).toBe('4755\n1\n1\n');
    await run({ copy: 'd/f', to: 'file', owner: 'nobody' });
    expect(sh('stat -c %u:%g home/file')).toBe(sh('echo "$(id -u nobody):$(id -g nobody)"'));
  });

  test.each([
    ['d/', ['new', 'new/app', 'new/app/sub']],
    ['d', ['new', 'new/app', 'new/app/d', 'new/app/d/sub']],
    ['d/f', ['new', 'new/app']],
  ])('of %s gives a new owner the directories of its earlier runs', { tags: ['root'] }, async (copy, directories) => {
    const step = { copy, to: 'new/app/' };
    const owned = (uid: number) => sh(`cd home; find * -type d -uid ${uid} | sort`).split('\n').slice(0, -1);
    await run(step);
    sh('mkdir home/new/app/other');
    for (const uid of [12, 13]) {
      expect(await run({ ...step, owner: `${uid}:34` })).toEqual({ status: 0, stdout: '' });
      expect(owned(uid)).toEqual(directories);
    }
    // A rerun with the same owner keeps the work of a later step.
    sh('chown 14 home/new/app');
    await run({ ...step, owner: '13:34' });
    expect(owned(14)).toEqual(['new/app']);
  });

  test('names the existing directories that lack its owner', { tags: ['root'] }, async () => {
    sh('mkdir -p home/old/sub');
    const { stdout } = await run({ copy: 'd/', to: 'old', owner: '12:34' });
    expect(stdout.match(/\S*old\S*/gu)).toEqual(['./old/', './old/sub/']);
  });

  test("ignores the step's PATH", async () => {
    expect((await run({ copy: 'd/', to: '.', env: { PATH: '/nonexistent' } })).status).toBe(0);
    expect(sh('cat home/f')).toBe('1\n');
  });

  test.each(['d', 'd/f'])('of %s writes nothing for an unknown owner', async (copy) => {
    expect((await run({ copy, to: 'new/', owner: 'no-such-user' })).status).not.toBe(0);
    expect(sh('ls home')).toBe('');
  });
});
