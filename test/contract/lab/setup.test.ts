import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { work } from '../../../src/operations/host/work.ts';
import { describeFailure } from '../../../src/core/errors/catalog.ts';
import { failure, ok } from '../../../src/core/errors/result.ts';
import { loadManifest } from '../../../src/lab/manifest.ts';
import { createManifestFiles } from '../../../src/host/project/manifest-files.ts';
import { fileTree } from '../../fakes/file-tree.ts';
import { modelPackages } from '../../fakes/model-packages.ts';
import { lab, valueOf } from '../../unit/engine/lab.ts';

const manifest = (variables: string) => `all: { vars: { ${variables} }, hosts: { 10.10.10.10: { nodename: meta } } }`;
const playbook = manifest('vm_provision: [{ name: site, playbook: site.yml }]');

/** Runs `setup --yes` in a project, on a host that has only the tools that every lab may need. */
async function setUpIn(files, { file = null, isServer = false } = {}) {
  const manifests = createManifestFiles(Readable.from([]));
  const client = isServer ? { loadManifest: (location) => loadManifest({ manifests }, location) } : undefined;
  const packages = modelPackages(['ruby', 'ansible-playbook', 'mmdebstrap', 'qemu-system-aarch64']);
  const ports = { ...lab().ports, manifests, packages, client };
  const context = { cwd: fileTree(files), ports: async () => ok(ports), signal: new AbortController().signal };
  valueOf(await work.setup({ file, yes: true }, context));
  const warnings = ports.seen.flatMap((event) => (event.kind === 'warning' ? event.warning.reason : []));
  return { installed: packages.installed, warnings };
}

test.each([
  ['no project', {}, []],
  ['a plain manifest', { 'paddock.yml': manifest('') }, []],
  ['a Vagrantfile', { Vagrantfile: '' }, ['ruby']],
  ['a playbook', { 'paddock.yml': playbook }, ['ansible-playbook']],
  ['a playbook on the control node', { 'paddock.yml': playbook.replace('.yml', '.yml, run_on: control') }, []],
  ['the debian recipe', { 'paddock.yml': manifest('vm_image: local-debian') }, ['mmdebstrap']],
  ['another architecture', { 'paddock.yml': manifest('vm_arch: arm64') }, ['qemu-system-aarch64']],
])('setup installs the tools for %s', async (_, files, installed) => {
  expect(await setUpIn(files)).toEqual({ installed, warnings: [] });
});

test('-f selects the manifest and the directory of the Vagrantfile', async () => {
  const { installed } = await setUpIn({ 'sub/lab.yml': playbook, 'sub/Vagrantfile': '' }, { file: 'sub/lab.yml' });
  expect(installed).toEqual(['ansible-playbook', 'ruby']);
});

test.each([null, 'absent.yml'])('an unusable manifest only causes a warning, with -f %s', async (file) => {
  const done = await setUpIn({ 'paddock.yml': 'all: [', Vagrantfile: '' }, { file });
  expect(done).toEqual({ installed: ['ruby'], warnings: ['project_tools_unknown'] });
});

test('a server does not get the tools that run on its client', async () => {
  expect((await setUpIn({ 'paddock.yml': playbook, Vagrantfile: '' }, { isServer: true })).installed).toEqual([]);
});

test.each(['ansible-playbook', 'ip'])('the error about a missing %s suggests setup', (tool) => {
  expect(describeFailure(failure('tool_missing', { tool, packages: tool })).next).toEqual([['setup']]);
});
