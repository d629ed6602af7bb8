// Real directories in `copy` steps: their archives, and their digests as a model lab records them.
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { loadManifest } from '../../../../src/lab/manifest.ts';
import { readProvisioning } from '../../../../src/lab/provisioning.ts';
import { sentTree } from '../../../../src/core/provision/trees.ts';
import { createManifestFiles } from '../../../../src/host/project/manifest-files.ts';
import { checkSize } from '../../../../src/host/provision/files.ts';
import { readBuild } from '../../../../src/host/remote/build.ts';
import { createIdentifiers } from '../../../../src/host/system/clock-ids.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { lab, reasonsOf, valueOf } from '../../../unit/engine/lab.ts';
import { apply, statuses, withSteps } from '../../../unit/engine/provision/steps-lab.ts';
import { packed } from './packed.ts';

let cwd = '';
const sh = (script, input = '') =>
  execFileSync('sh', ['-ec', `umask 022; ${script}`], { cwd, input, encoding: 'utf8' });
const copy = (path, name = 'conf') => `name: ${name}, hosts: meta, copy: ${path}, to: /etc/app, rerun: changed`;
const secretStep = 'name: use, hosts: meta, run: x, env: { T: { from_file: conf/token } }';

async function read(...steps) {
  sh('cat >paddock.yml', withSteps(steps));
  const layout = { home: join(cwd, 'conf/.lab'), cache: '/nonexistent' };
  const ports = { manifests: createManifestFiles(process.stdin), identifiers: createIdentifiers(), layout };
  return valueOf(await readProvisioning(ports, valueOf(await loadManifest(ports, { file: null, cwd })), {}));
}

/** The digest of the first step, and the files that its archive creates. */
async function send(...steps) {
  const provisioning = await read(...steps);
  const [, , step] = provisioning.steps;
  const payload = await packed(sentTree(provisioning, step));
  const [line = '', stage = 'none', listBytes = 0] = /^(\.paddock-\w+) (\d+)\n/u.exec(payload.toString()) ?? [];
  const archive = payload.subarray(line.length + Number(listBytes));
  sh(`rm -rf out; mkdir out; tar -xpf - -C out --transform s,/${stage},,`, archive);
  const files = sh("find out -printf '%p %m %n %l\\n' -type f -exec cksum {} + | sort");
  return { digest: step.digests.get('meta'), files };
}

beforeEach(() => {
  cwd = temporaryDirectory('paddock-tree-');
  sh(
    'mkdir -p conf/sub; cd conf; echo k >key; echo k >sub/run; chmod 750 sub/run; echo t >token; ln -s ../outside link',
  );
});

test.each([
  ['conf/', 'chmod 600 conf/key', true],
  ['conf/', 'chmod 700 conf/sub', true],
  ['conf/', 'chmod u+s conf/sub/run', true],
  ['conf/', 'ln -f conf/key conf/sub/run', true],
  ['conf/', 'ln -sf other conf/link', true],
  ['conf', 'chmod 700 conf', true],
  ['conf/', 'chmod 700 conf', false],
  ['conf/', 'chmod -R g+w conf; touch conf/key; ln conf/key elsewhere', false],
  ['conf/', 'echo x >outside; mkfifo conf/pipe', false],
  ['conf/', 'echo new >conf/token', false],
  ['conf/', 'ln conf/token conf/sub/alias', false],
  ['conf/', 'mkdir conf/.lab; truncate -s 1G conf/.lab/disk', false],
])('the digest of %s changes exactly if its archive does: %s', async (path, edit, isChanged) => {
  const before = await send(copy(path), secretStep);
  sh(edit);
  const after = await send(copy(path), secretStep);
  expect([after.digest !== before.digest, after.files !== before.files]).toEqual([isChanged, isChanged]);
});

test('a file that becomes a secret leaves the archive and the digest', async () => {
  const [before, after] = [await send(copy('conf/')), await send(copy('conf/'), secretStep)];
  expect([before.files.includes('token'), after.files.includes('token')]).toEqual([true, false]);
  expect(after.digest).not.toBe(before.digest);
});

const hardLinks = (directory, name) => `mkdir -p ${directory}/a; cd ${directory}
  for i in 1 2 3 4; do head -c 20000 /dev/urandom >a/${name}$i; done; cp -al a b; echo x >a/z`;

test.each([
  ['hl', 'out/hl', 'f'],
  ['hl/', 'out', 'é'.repeat(70)],
])('hard links in %s arrive as hard links', async (path, result, name) => {
  sh(hardLinks('hl', name));
  await send(copy(path));
  expect(sh(`diff -r hl ${result}; stat -c %h ${result}/b/*`)).toBe('2\n2\n2\n2\n');
});

test('a build with hard links is packed for a server', async () => {
  sh('mkdir -p build/qemu build/ansible out; echo {} >build/package.json; echo pass >build/ansible/plugin.py');
  sh(`cp -p conf/sub/run build/qemu; ${hardLinks('build/dist', 'f')}`);
  const archive = await readBuild(join(cwd, 'build')).pack();
  expect(sh('tar -xzf - -C out; diff -r build out; stat -c %a out/qemu/run', archive)).toBe('750\n');
});

test('the size check counts only the files that are sent', async () => {
  const project = { subject: 'step a', path: cwd, source: 'project', excluded: [] };
  sh('mkdir .git; truncate -s 300M .git/pack');
  expect(await checkSize(project)).toMatchObject({ ok: true });
  sh('mv .git/pack lab.tar.gz');
  expect(reasonsOf(await checkSize(project))).toEqual(['step_file_unusable']);
});

// Paddock 0.3 computed these digests.
test.each([
  ['conf/', 'conf', '535c6d501074f5cd58e399bfc890ada5'],
  ['conf', 'renamed', '02741774a65962a8ab9b69b79d3e2fce'],
  ['conf/key', 'conf', '5001ddc59514ce7141dd1529dd078555'],
])('a copy of %s by Paddock 0.3 stays done as %s, until a chmod', async (path, name, released) => {
  const { ports, host } = lab();
  host.steps.secrets.set('conf/token', 't');
  const up = async (provisioning) => valueOf(await apply(ports, provisioning.inventory.text, { provisioning }));
  const old = await read(copy(path), secretStep);
  const { legacyDigest: _, ...step } = old.steps[2];
  await up({ ...old, steps: old.steps.with(1, { ...step, digests: new Map([['meta', released]]) }) });
  host.steps.runs.length = 0;

  expect(statuses(await up(await read(copy(path, name), secretStep)))).toEqual({ [name]: 'done', use: 'done' });
  expect(host.steps.runs).toEqual([]);
  sh('chmod 600 conf/key');
  await up(await read(copy(path, name), secretStep));
  expect(host.steps.runs).toEqual([`meta ${name}`]);
});
