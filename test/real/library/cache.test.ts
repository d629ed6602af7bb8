import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { paddock } from '../../contract/library/built-library.ts';
import { copyMiniImages } from '../../lab/images/mini-image.ts';
import { openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';

const steps = 'vm_provision: [{ name: play, playbook: site.yml, inputs: [] }]';
const cli = openLab({ manifest: oneNode.replace('vars: {', `$& ${steps}, vm_ports: ["80"], vm_cache: true,`) });
afterAll(() => cli.close());

test('a second temporary lab starts from the template of the first, and runs no playbook', async () => {
  const cache = join(cli.folder, 'cache');
  const runs = join(cli.folder, 'runs');
  copyMiniImages(cli.cache, cache);
  const play = { hosts: 'localhost', gather_facts: false, tasks: [{ raw: `echo ran >>${runs}` }] };
  writeFileSync(join(cli.folder, 'site.yml'), JSON.stringify([play]));
  const options = { cwd: cli.folder, env: { ...cli.env, TMPDIR: cli.folder, PADDOCK_CACHE: cache }, temporary: true };
  const [first, second] = [await paddock.openLab(options), await paddock.openLab(options)];

  expect((await first.plan()).cache).toMatchObject({ result: 'miss', reason: 'no_template' });
  expect(await first.plan({ cache: false })).not.toHaveProperty('cache');
  const { cache: miss } = await first.up();
  expect(miss).toMatchObject({ result: 'miss', saved: expect.any(String) });
  expect((await second.up({ cache: true })).cache).toMatchObject({ result: 'hit', template: miss.saved });
  expect(readFileSync(runs, 'utf8')).toBe('ran\n');
  expect(await second.node('meta').port(80)).not.toBe(await first.node('meta').port(80));
  expect(await first.up()).not.toHaveProperty('cache');
  expect(await first.plan()).not.toHaveProperty('cache');
  await first.purge({ yes: true });
  expect(await first.up({ cache: false, provision: false })).not.toHaveProperty('cache');
  await first.dispose();
  expect(await second.node('meta').exec(['hostname'])).toMatchObject({ stdout: 'meta\n' });
  await second.node('meta').exec(['touch', 'junk']);
  expect((await second.plan({ cache: true })).rebuild).toMatchObject({ nodes: [{ name: 'meta' }] });
  const rebuilt = await second.recreate({ deletePersistent: true, yes: true });
  expect(rebuilt).toMatchObject({ nodes: [{ action: 'recreated' }], cache: { result: 'hit', template: miss.saved } });
  expect(await second.node('meta').exec(['ls'])).toMatchObject({ stdout: expect.not.stringContaining('junk') });
  await second.dispose();
}, 600_000);
