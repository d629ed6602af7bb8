// A guest that can write the manifest gets no more of the host than the user has accepted.
import { rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest';
import { withAcceptedAccess } from '../../src/operations/apply/host-access.ts';
import { releaseTest } from '../setup/tiers.ts';
import { manifest, openProjects, workdirShare } from './projects.ts';
import { openRig } from './run-sequence.ts';

const rig = await openRig();
afterAll(rig.close);
let projects;
beforeEach(async () => {
  projects = await openProjects(rig);
  await projects.write('outside/secret', 'secret');
  await projects.write('shop/own', 'own');
});
afterEach(() => projects.close());

const step = (fields) => ({ vm_provision: [{ name: 'n', ...fields }] });
const copy = (path) => step({ copy: path, to: '/tmp/' });
const edit = ({ vm_provision, ...variables }, shares = workdirShare()) => {
  const { all } = JSON.parse(manifest('shop', { ...shares, ...variables }).replace(/^#.*/u, ''));
  return projects.write('shop/paddock.yml', JSON.stringify({ all: { ...all, vars: { vm_provision } } }));
};
const up = (options = '') => projects.check('shop', `up --no-provision${options}`);
const refusal = async (line = 'up --no-provision') => {
  const { reason, message } = await projects.run('shop', line);
  return reason === 'host_access_unconfirmed' ? message : null;
};

test('each kind of added access is listed, and other edits ask nothing', async () => {
  await edit({});
  await up();
  symlinkSync('../outside/secret', projects.at('shop/link'));
  await projects.write('shop/site.yml', '[]');
  await projects.write('outside/data.yml', '#cloud-config\n{}');
  const shares = [...workdirShare().vm_shares, { host: '../outside', guest: '/outside' }];
  const secret = projects.at('outside/secret');
  for (const [variables, text] of [
    [copy('../outside/secret'), `send ${secret} `],
    [copy('link'), `send ${secret} `],
    [step({ script: 'link' }), `send ${secret} `],
    [{ vm_env: { A: { from_file: 'link' } } }, `send ${secret} `],
    [{ vm_user_data: '../outside/data.yml' }, 'outside/data.yml'],
    [step({ run: ':', env: { A: { from_env: 'TOKEN' } } }), 'variable TOKEN'],
    [{ vm_proxy: 'host' }, 'variable http_proxy'],
    [{ vm_shares: shares }, `share ${projects.at('outside')}`],
    [{ vm_host_ports: [5432] }, 'port 5432'],
    [{ vm_proxy: 'http://localhost:3128' }, 'port 3128'],
    [{ vm_internet: ['10.0.2.4:22'] }, 'port 22'],
    [{ vm_ports: ['0.0.0.0:18080:80'] }, '0.0.0.0:18080'],
    [{ vm_forward_agent: true }, 'SSH agent'],
    [{ vm_default_route: 'management' }, 'unfiltered route'],
    [step({ playbook: 'site.yml' }), 'site.yml on this computer'],
  ]) {
    await edit(variables);
    expect(await refusal(), JSON.stringify(variables)).toContain(text);
  }
  await edit({ ...copy('own'), vm_ports: ['auto:80'], vm_packages: ['git'], vm_env: { A: 'text' } });
  await up();
});

test('every command that applies the manifest asks, and --yes lasts until the access is removed', async () => {
  await edit({});
  await up();
  await edit(copy('../outside'));
  for (const line of ['up', 'reload --shares a', 'resize --all', 'provision --step n a', 'recreate --no-cache']) {
    const { reason, next } = await projects.run('shop', line);
    expect(reason, line).toBe('host_access_unconfirmed');
    expect(next[0].split(' ').sort()).toEqual(`paddock ${line} --yes`.split(' ').sort());
  }
  const { next } = await projects.run('shop', 'up --no-provision');
  expect((await projects.check('shop', next[0])).stderr).toContain(`send ${projects.at('outside')} `);
  await edit(copy('../outside/secret'));
  await up();
  await projects.check('shop', 'destroy --yes');
  await edit(copy('../outside'));
  expect(await refusal()).not.toBeNull();
  await projects.check('shop', 'purge --yes');
  await up();
});

releaseTest('a lab without a record, and a clone, keep the access that they have', async () => {
  await edit(copy('../outside/secret'));
  await up();
  await projects.check('shop', 'clone copy --writable-shares');
  await up(' --lab copy');
  rmSync(join(projects.registry, 'shop/paddock-access'), { recursive: true });
  await edit({ ...copy('../outside/secret'), vm_forward_agent: true });
  expect(await refusal()).toMatch(/asks to: forward your SSH agent\./u);
});

test('a guest that cannot write the manifest causes a question only through a link', async () => {
  const shares = workdirShare('src');
  await projects.write('shop/src/file', 'own');
  await edit(copy('src/file'), shares);
  await up();
  await edit({ ...copy('src/file'), vm_forward_agent: true }, shares);
  await up();
  rmSync(projects.at('shop/src/file'));
  symlinkSync('../../outside/secret', projects.at('shop/src/file'));
  expect(await refusal()).toContain('outside/secret');
});

test('a file that becomes a link during the command is not sent', async () => {
  const [directory, path] = [projects.at('shop'), projects.at('shop/own')];
  const spec = { name: 'a', shares: [{ host: directory, guest: '/src', readonly: false }] };
  const steps = [{ action: { kind: 'copy', path } }];
  const desired = { runtime: { network: 'user' }, nodes: [{ spec, ports: [] }], steps };
  const nothing = async () => ({ ok: true, value: null });
  const ports = {
    layout: { home: projects.at('lab') },
    store: { read: nothing, operations: async () => ({ ok: true, value: { operations: [] } }) },
    manifests: { expandPath: async (written) => written },
    routing: { addresses: () => [] },
    stepHost: { pack: nothing, readSecret: async () => ({ value: 'read' }) },
  };
  const application = { request: {}, manifest: { desired, inventory: { directory, path: null } }, env: {} };
  const read = async ({ stepHost }) => [
    (await stepHost.pack({ path })).ok,
    'value' in (await stepHost.readSecret({ fromFile: path })),
  ];
  const results = await withAcceptedAccess(ports, application, async (checked) => {
    const before = await read(checked);
    rmSync(path);
    symlinkSync('../outside/secret', path);
    return [before, await read(checked)];
  });
  expect(results).toEqual([
    [true, true],
    [false, false],
  ]);
});
