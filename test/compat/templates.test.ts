// A fixture is the record of a template. Sparse files of the recorded sizes stand in for its disks and its memory.
import { mkdirSync, readFileSync, truncateSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { cachePaths } from '../../src/core/image/records.ts';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { writeProject } from '../lab/provision/ansible-project.ts';
import { copyMiniImages, prepareMiniImage } from '../lab/images/mini-image.ts';
import { runInProcess } from '../unit/cli/run-in-process.ts';
import { fixtures, openRealCompatLab } from './released.ts';

const id = '0123456789abcdef';
const withSessions = {
  sessions: { forwardAgent: true, workdirs: ['/src'] },
  ports: [{ guestAddress: '127.0.0.1', guestPort: 3000 }],
};
const withCheckout = {
  sessions: { loginShell: true },
  spec: { shares: [{ watch: true, cache: true, guestDirs: ['node_modules'] }] },
};
const withHostPorts = {
  loopbackPorts: { meta: [3142, 5432] },
  nodes: [{ applied: { spec: { loopbackPorts: [5432], defaultRoute: 'management' } } }],
};

test.each([
  ['template-list.json', 'one-node', ['meta'], {}],
  ['template-addresses.json', 'addresses', ['db', 'web'], {}],
  ['template-sessions.json', 'sessions', ['dev'], { frozen: { nodes: [{ applied: withSessions }] } }],
  ['template-passwords.json', 'passwords', ['meta'], { passwords: expect.any(String) }],
  ['template-checkout.json', 'checkout', ['dev'], { frozen: { nodes: [{ applied: withCheckout }] } }],
  ['template-host-ports.json', 'host-ports', ['meta'], { frozen: withHostPorts }, ['guest settings', 'first']],
])('a released %s is listed as intact', async (name, manifest, nodes, contents, steps = ['first']) => {
  for (const { version, text } of await fixtures(name, () => recordTemplate(manifest))) {
    expect(JSON.parse(text), version).toMatchObject(contents);
    const cache = temporaryDirectory('paddock-compat-');
    const directory = join(cache, cachePaths.templates(process.getuid()), id);
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    writeFileSync(join(directory, 'template.json'), text, { mode: 0o600 });
    for (const { name, bytes, modifiedAtSeconds } of JSON.parse(text).files) {
      const file = join(directory, name);
      writeFileSync(file, '');
      truncateSync(file, bytes);
      utimesSync(file, modifiedAtSeconds, modifiedAtSeconds);
    }
    const { stdout } = await runInProcess(['image', 'list', '--json'], cache, { env: { PADDOCK_CACHE: cache } });
    const { templates } = JSON.parse(stdout);
    expect(templates, version).toMatchObject([{ id, steps, problem: null }]);
    expect(templates[0].nodes.sort()).toEqual(nodes);
  }
});

async function recordTemplate(manifest: string): Promise<string> {
  const cache = temporaryDirectory('paddock-compat-');
  copyMiniImages(prepareMiniImage(), cache);
  // Only QEMU 10 can save the memory of a node with a virtiofs share.
  const qemu10 = ['sessions', 'checkout'].includes(manifest);
  const lab = openRealCompatLab({ cache, isolateNetwork: true, qemu10 }, manifest);
  onTestFinished(() => lab.close());
  const tasks = [{ raw: `echo '{{ lookup("password", "creds/db") }}' >password` }];
  writeProject(lab.folder, { 'site.yml': [{ hosts: 'all', gather_facts: false, tasks }] });
  const { saved } = (await lab.json('up --cache', { timeoutMs: 500_000 })).cache;
  // The build may also have saved a checkpoint.
  const { directory } = (await lab.json('image list')).templates.find((template) => template.id === saved);
  return readFileSync(join(directory, 'template.json'), 'utf8');
}
