// The cache on the model host, with a real shared directory that the steps change.
import { mkdirSync, readFileSync, renameSync, rmSync, statSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeEach, expect, test } from 'vitest';
import { loadManifest } from '../../../src/lab/manifest.ts';
import { readSteps } from '../../../src/lab/provisioning.ts';
import { failure, ok } from '../../../src/core/errors/result.ts';
import { renderSavedManifest } from '../../../src/core/manifest/render.ts';
import { createManifestFiles } from '../../../src/host/project/manifest-files.ts';
import { listShare } from '../../../src/host/provision/share-listing.ts';
import { createIdentifiers } from '../../../src/host/system/clock-ids.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { cachedUp, labWithCacheOf, withTimes } from '../../unit/engine/cached-lab.ts';
import { type Lab, lab, reasonsOf, resolved, valueOf } from '../../unit/engine/lab.ts';
import { withSteps } from '../../unit/engine/provision/steps-lab.ts';
import { checkoutWithWorktree, git } from '../core/manifest/checkouts.ts';

const shareInUseStatus = 3;

const layout = { home: '/nonexistent', cache: '/nonexistent' };
const files = { layout, manifests: createManifestFiles(process.stdin), identifiers: createIdentifiers() };
let cwd = '';
let last: Lab;

const path = (name: string) => join(cwd, name);

function write(name: string, text = ''): void {
  mkdirSync(dirname(path(name)), { recursive: true });
  writeFileSync(path(name), text);
}

function manifestOf({ options = ', inputs: [conf]', second = 'two', vars = '' } = {}): string {
  const steps = ['name: slow1, run: one', `name: slow2, run: ${second}`, 'name: last, run: three'];
  return withSteps(steps, {
    vars: `vm_shares: [{ host: ${cwd}, guest: /src, readonly: false${options} }]\n    ${vars}`,
  });
}

/** `effects` are keyed by a step's name, by `boot`, or by `flush` for the guest's check before a save. */
async function build(
  effects = {},
  text = manifestOf(),
  { supportsMigration = true, directory = 'first', canLoad = true, maxFiles, gitDirectory } = {},
) {
  write('paddock.yml', text);
  const manifest = valueOf(await loadManifest(files, { file: null, cwd }));
  last = labWithCacheOf(last);
  const { ports, host } = last;
  host.files.set(cwd, `folder ${directory}`);
  if (gitDirectory !== undefined) host.files.set(gitDirectory, 'folder git');
  if (!canLoad) host.failing.set('load meta', [failure('saved_memory_unusable', { node: 'meta', problem: 'x' })]);
  const manifests = { ...files.manifests, listShare: (root, filter) => listShare(root, filter, maxFiles) };
  const server = { ...valueOf(await ports.shareServers.find()), supportsMigration };
  const after =
    (effect, method) =>
    async (...args) => {
      // Change times advance in ticks.
      if (effect(...args) !== undefined) await sleep(12).then(effect(...args));
      return method(...args);
    };
  const guest = {
    ...ports.guest,
    runStep: after((_, { work }) => effects[work.variables?.PADDOCK_STEP], ports.guest.runStep),
    capture: async (_, { command }) => ok(command.includes('settle-shares') ? (effects.flush?.() ?? 0) : 0),
  };
  const launch = after(() => effects.boot, ports.hypervisor.launch);
  const hypervisor = { ...ports.hypervisor, launch };
  const shareServers = { ...ports.shareServers, find: async () => ok(server) };
  const { desired, userData } = manifest;
  const changes = { desired, userData, readSteps: () => readSteps({ ...files, manifests }, manifest, {}) };
  const { cache } = valueOf(await cachedUp(withTimes({ ...ports, guest, hypervisor, shareServers }), text, changes));
  const ran = host.steps.runs.flatMap((run) => (run.startsWith('meta ') ? run.slice(5) : []));
  return { ...cache, checkpoints: cache.checkpoints.map(({ steps }) => steps), ran };
}

const allSteps = ['slow1', 'slow2', 'last'];

beforeEach(() => {
  cwd = temporaryDirectory('paddock-share-');
  for (const name of ['conf/app.ini', 'notes', '.git/index']) write(name, 'old');
  last = lab();
});

test('a host that cannot save the memory skips the cache', async () => {
  const skipped = { result: 'skipped', reason: 'shares', message: expect.stringContaining('virtiofsd 1.13') };
  expect(await build({}, manifestOf(), { supportsMigration: false })).toMatchObject(skipped);
});

test('without inputs, only the boot is saved, and no template with inputs is used', async () => {
  const undeclared = manifestOf({ options: '' });
  expect(await build({}, undeclared)).toMatchObject({ checkpoints: [0], notSaved: 'undeclared_inputs' });
  expect(await build()).toMatchObject({ result: 'prefix', checkpoints: [1, 2], notSaved: null });
  expect(await build({}, undeclared)).toMatchObject({ result: 'prefix', ran: allSteps });
});

test.each([
  ['an edited input', () => write('conf/app.ini', 'new'), '(/src/conf/app.ini)'],
  ['a new input', () => write('conf/more.ini'), '(/src/conf/more.ini added)'],
  ['a new file', () => write('token'), '(/src/token added)'],
  ['a deleted file', () => rmSync(path('notes')), '(/src/notes removed)'],
])('%s is named, and the build starts after the boot', async (_name, change, named) => {
  await build();
  change();
  expect(await build()).toMatchObject({ result: 'prefix', ran: allSteps, message: expect.stringContaining(named) });
});

test('edits of other files, of Git data and of swap files are a hit', async () => {
  await build();
  for (const name of ['new', '.git/objects/1', '.notes.swp']) write(name, 'new');
  renameSync(path('new'), path('notes'));
  write('conf/app.ini', 'old');
  expect(await build()).toMatchObject({ result: 'hit', ran: [] });
});

test.each(['same_path: true', 'guest_dirs: [out]'])('a template without %s is a miss', async (field) => {
  await build();
  expect(await build({}, manifestOf({ options: `, inputs: [conf], ${field}` }))).toMatchObject({ result: 'miss' });
});

test("the host's guest_dirs are no inputs, and their new mount points are no writes", async () => {
  const text = manifestOf({ options: ', inputs: [conf, out/lock], guest_dirs: [conf/modules, out, build/cache]' });
  const boot = () => {
    for (const name of ['conf/modules', 'out', 'build/cache']) mkdirSync(path(name), { recursive: true });
  };
  expect(await build({ boot }, text)).toMatchObject({ notSaved: null });
  for (const name of ['conf/modules/a', 'out/lock', 'build/cache/a']) write(name);
  expect(await build({}, text)).toMatchObject({ result: 'hit' });
  write('build/other');
  expect(await build({}, text)).toMatchObject({ result: 'prefix' });
});

test('an entry of guest_dirs that is a file on the host stays an input', async () => {
  const text = manifestOf({ options: ', inputs: [conf], guest_dirs: [conf/app.ini]' });
  await build({}, text);
  write('conf/app.ini', 'new');
  expect(await build({}, text)).toMatchObject({ result: 'prefix' });
});

test('a file that a step names by its host path is an input', async () => {
  const text = manifestOf({ options: ', inputs: [conf], same_path: true', second: `cat ${path('notes')}` });
  await build({}, text);
  write('notes', 'newer');
  expect(await build({}, text)).toMatchObject({ result: 'prefix', ran: allSteps.slice(1) });
});

test("a worktree's Git directory is no input, but a step that writes to it ends the templates", async () => {
  const { main, feature, gitDirectory } = checkoutWithWorktree();
  cwd = feature;
  const options = ', inputs: [], same_path: true';
  const slow1 = () => writeFileSync(join(gitDirectory, 'objects/unreferenced'), '');
  expect(await build({ slow1 }, manifestOf({ options }), { gitDirectory })).toMatchObject({ notSaved: null });
  git(main, 'branch', 'other');
  expect(await build({}, manifestOf({ options }), { gitDirectory })).toMatchObject({ result: 'hit' });
  const slow2 = () => writeFileSync(join(gitDirectory, 'hooks/pre-commit'), '');
  expect(await build({ slow2 }, manifestOf({ options, second: 'install' }), { gitDirectory })).toMatchObject({
    notSaved: 'share_modified',
  });
});

function rewriteUnnoticeably(): void {
  const { atime, mtime } = statSync(path('notes'));
  write('notes', readFileSync(path('notes'), 'utf8'));
  utimesSync(path('notes'), atime, mtime);
}

test.each([
  ['creates a file', () => write('deep/token')],
  ['deletes a file', () => rmSync(path('notes'), { force: true })],
  ['changes Git data', () => write('.git/index', 'new')],
  ['rewrites the same contents and times', rewriteUnnoticeably],
  ['writes to a name that is not UTF-8', () => writeFileSync(Buffer.from(`${cwd}/\u00FF`, 'latin1'), '')],
])('no template follows a step that %s', async (_name, slow2) => {
  expect(await build({ slow2 })).toMatchObject({ checkpoints: [0, 1], saved: null, notSaved: 'share_modified' });
});

test.each(['boot', 'flush'])('no template follows a write during the %s', async (moment) => {
  expect(await build({ [moment]: () => write('token') })).toMatchObject({
    checkpoints: [],
    notSaved: 'share_modified',
  });
});

test('no template is saved while the guest uses a shared file', async () => {
  expect(await build({ flush: () => shareInUseStatus })).toMatchObject({ checkpoints: [], notSaved: 'save_failed' });
});

test('the steps before one that overwrites its token are cached once the token exists', async () => {
  const effects = { slow2: () => write('token', 'secret') };
  await build(effects);
  await build(effects);
  expect(await build(effects)).toMatchObject({ ran: ['slow2', 'last'], notSaved: 'share_modified' });
});

test('a step that keeps an existing token runs again when the token is gone, and then loses its templates', async () => {
  write('token', 'first');
  expect(await build()).toMatchObject({ notSaved: null });
  rmSync(path('token'));
  expect(await build({ slow2: () => write('token', 'second') })).toMatchObject({ ran: allSteps });
  expect(await build()).toMatchObject({ ran: ['slow2', 'last'] });
});

test('a file that a step names counts from that step on', async () => {
  const text = manifestOf({ second: 'cat /src/notes' });
  await build({}, text);
  write('notes', 'longer');
  expect(await build({}, text)).toMatchObject({
    ran: ['slow2', 'last'],
    message: expect.stringContaining('/src/notes'),
  });
});

test.each([
  [', inputs: [conf]', 'conf/app.ini', 'share_changed'],
  [', inputs: [conf]', 'notes', null],
  ['', 'notes', 'share_changed'],
])('with user data and options "%s", an edit of %s gives the reason %s', async (options, name, reason) => {
  write('user-data', '#!/bin/sh\n');
  const text = manifestOf({ options, vars: 'vm_user_data: user-data' });
  await build({}, text);
  write(name, 'longer');
  expect(await build({}, text)).toMatchObject({ reason });
});

test('a replaced directory misses once', async () => {
  await build();
  expect(await build({}, manifestOf(), { directory: 'second' })).toMatchObject({ reason: 'share_changed' });
  expect(await build({}, manifestOf(), { directory: 'second' })).toMatchObject({ result: 'hit' });
});

test('a template that cannot be loaded is replaced', async () => {
  await build();
  expect(await build({}, manifestOf(), { canLoad: false })).toMatchObject({
    reason: 'template_unusable',
    ran: allSteps,
  });
  expect(await build()).toMatchObject({ result: 'hit' });
});

test('a share that is too large to watch prevents templates only if it is writable', async () => {
  expect(await build({}, manifestOf(), { maxFiles: 2 })).toMatchObject({ checkpoints: [], notSaved: 'share_modified' });
  const readonly = manifestOf().replace('readonly: false', 'readonly: true');
  expect(await build({}, readonly, { maxFiles: 2 })).toMatchObject({ notSaved: null });
});

test('a listing follows no link and stops at its limit', async () => {
  symlinkSync('/usr', path('link'));
  expect((await listShare(cwd, {}, 6)).stamps.size).toBe(6);
  expect(await listShare(cwd, {}, 5)).toEqual({ problem: 'it holds more than 5 files' });
});

test('inputs change no spec, and are kept in the saved manifest', () => {
  const declared = resolved(manifestOf());
  expect(declared.nodes[0].spec).toStrictEqual(resolved(manifestOf({ options: '' })).nodes[0].spec);
  expect(resolved(renderSavedManifest(declared)).nodes[0].shareInputs).toEqual({ '/src': ['conf'] });
});

test.each([
  ['/etc', 'bad_path'],
  ['~/a', 'bad_path'],
  ['conf/../..', 'bad_path'],
  ['absent', 'step_file_unusable'],
])('the input %s is refused', async (input, reason) => {
  write('paddock.yml', manifestOf({ options: `, inputs: [${input}]` }));
  const manifest = await loadManifest(files, { file: null, cwd });
  expect(reasonsOf(manifest.ok ? await readSteps(files, manifest.value, {}) : manifest)).toEqual([reason]);
});
