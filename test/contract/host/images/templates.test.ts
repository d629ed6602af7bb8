import {
  chmodSync,
  chownSync,
  existsSync,
  linkSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { baseImageName } from '../../../../src/core/copy/model.ts';
import { appliedNode, desiredFromManifest } from '../../../../src/core/plan/desired.ts';
import { templateFormat } from '../../../../src/core/migrations/files.ts';
import { pruneImages } from '../../../../src/host/images/cleanup.ts';
import { createTemplateStore, listTemplates } from '../../../../src/host/images/templates.ts';
import { createProcesses } from '../../../../src/host/system/linux.ts';
import { sha256 } from '../../../fakes/model-ports.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { plainNodes, reasonsOf, resolved, valueOf } from '../../../unit/engine/lab.ts';

const id = '0123456789abcdef';
const uuid = '00000000-0000-4000-8000-000000000000';
const digest = `sha256:${'a'.repeat(64)}`;
const layer = `frozen-${'b'.repeat(32)}.qcow2`;
const { envelope, runtime, nodes } = desiredFromManifest(resolved(plainNodes(1)), { appliedControl: null, sha256 });
const node = {
  applied: appliedNode(nodes[0]),
  labSettings: { envelope, runtime },
  machine: { type: 'pc-q35-7.2', arch: 'amd64', firmware: 'bios', accelerator: 'tcg', acceleratorReason: '' },
  image: { selector: 'local-mini', digest },
  disks: [{ disk: null, sizeBytes: 1, marks: {}, file: layer }],
  ...{ instanceId: uuid, wasRunning: true, firmwareVars: null, userData: null, memory: null },
  ...{ revokedKeys: [], loginUid: null, firstShareTag: 0 },
};
const contents = {
  createdAt: '2026-01-01T00:00:00.000Z',
  key: { inputs: [], steps: [] },
  frozen: { envelope, runtime, control: 'meta', macSeed: uuid, nodes: [node] },
};

const processes = createProcesses();
let cache;
let store;
let root = '';
let image = '';

beforeEach(() => {
  cache = { folder: temporaryDirectory('paddock-templates-'), processes };
  store = createTemplateStore(cache);
  root = join(cache.folder, `templates-${process.getuid?.()}`);
  image = join(cache.folder, 'images', baseImageName(digest));
  mkdirSync(join(cache.folder, 'images'));
  writeFileSync(image, 'an image without a name');
  writeFileSync(image.replace('.qcow2', '.managed'), '');
});

async function stage(by = store, data = 'data'): Promise<string> {
  const directory = valueOf<string>(await by.stage());
  mkdirSync(directory);
  writeFileSync(join(directory, layer), data);
  linkSync(image, join(directory, baseImageName(digest)));
  return directory;
}

async function save(data?: string): Promise<void> {
  valueOf(await store.publish(await stage(store, data), id, contents));
}

test('a template is written in the current format, and one of a newer format stays listed', async () => {
  await save();
  const file = join(root, id, 'template.json');
  const record = JSON.parse(readFileSync(file, 'utf8'));
  expect(record.schema).toBe(templateFormat.current);
  writeFileSync(file, JSON.stringify({ ...record, schema: record.schema + 1 }));
  expect(valueOf(await store.list())).toMatchObject([{ id, record: null, problem: expect.any(String) }]);
});

test('a template is private, and is listed only once it is published', async () => {
  expect(valueOf(await store.list())).toEqual([]);
  expect(existsSync(root)).toBe(false);
  const directory = await stage();
  expect(valueOf(await store.list())).toEqual([]);
  valueOf(await store.publish(directory, id, contents));
  expect(valueOf(await store.list())).toMatchObject([{ id, problem: null, record: contents }]);
  expect(statSync(root).mode & 0o777).toBe(0o700);
});

test('a template with a missing file is not published', async () => {
  const directory = await stage();
  rmSync(join(directory, layer));
  expect(reasonsOf(await store.publish(directory, id, contents))).toEqual(['file_error']);
  expect(valueOf(await store.list())).toEqual([]);
});

test('concurrent saves of one template all succeed and leave one whole template', async () => {
  await Promise.all(['a', 'bb', 'ccc'].map(save));
  expect(readdirSync(root)).toEqual([id]);
  expect(valueOf(await store.list())).toMatchObject([{ problem: null }]);
});

test.each([
  ['a missing file', () => rmSync(join(root, id, layer))],
  ['a truncated file', () => truncateSync(join(root, id, layer), 1)],
  ['a rewritten file', () => utimesSync(join(root, id, layer), 1, 1)],
  ['a truncated record', () => truncateSync(join(root, id, 'template.json'), 20)],
])('a template with %s is reported, and the next save replaces it', async (_name, damage) => {
  await save();
  damage();
  expect(valueOf(await listTemplates(cache))).toMatchObject([{ id, problem: expect.any(String) }]);
  await save();
  expect(valueOf(await listTemplates(cache))).toMatchObject([{ id, nodes: ['meta'], problem: null }]);
});

const moveBehindLink = () => {
  rmSync(root, { recursive: true });
  symlinkSync(temporaryDirectory('paddock-elsewhere-'), root);
};

test.each([
  ['is open to others', () => chmodSync(root, 0o755)],
  ['is a symbolic link', moveBehindLink],
  ...(process.getuid?.() === 0 ? [['belongs to another user', () => chownSync(root, 12_345, 12_345)] as const] : []),
])('a directory that %s is not used', async (_name, change) => {
  await save();
  change();
  expect(reasonsOf(await store.list())).toEqual(['template_directory_unsafe']);
  expect(reasonsOf(await store.stage())).toEqual(['template_directory_unsafe']);
});

test('prune deletes templates, abandoned saves and the images that only they used, as its dry run says', async () => {
  await save();
  const dead = { ...processes, self: () => ({ ...processes.self(), startTime: '1' }) };
  const abandoned = await stage(createTemplateStore({ ...cache, processes: dead }));
  const preview = valueOf(await pruneImages(cache, { all: false, force: false, dryRun: true }));
  expect(preview).toMatchObject({ templates: [{ id }], deleted: [{ file: image }, { file: abandoned }], kept: [] });
  expect(readdirSync(root)).toHaveLength(2);
  expect(valueOf(await pruneImages(cache, { all: false, force: false, dryRun: false }))).toEqual(preview);
  expect(readdirSync(root)).toEqual([]);
  expect(existsSync(image)).toBe(false);
});

test('prune keeps a save in progress, and its image', async () => {
  const directory = await stage();
  const pruned = valueOf(await pruneImages(cache, { all: true, force: false, dryRun: false }));
  expect(pruned).toMatchObject({ deleted: [], kept: [{ file: image, reason: 'in_use' }] });
  valueOf(await store.publish(directory, id, contents));
});
