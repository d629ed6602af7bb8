// A guest that can write the manifest gets no more of the host than the user has accepted.
import { readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest';
import { loadManifest } from '../../src/lab/manifest.ts';
import { createManifestFiles } from '../../src/host/project/manifest-files.ts';
import { requireAcceptedOnClient, withAcceptedAccess } from '../../src/operations/apply/host-access.ts';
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

test('every command that applies the manifest asks, and --accept-access lasts until the access is removed', async () => {
  await edit({});
  await up();
  await edit(copy('../outside'));
  for (const line of ['up', 'reload --shares a', 'resize --all', 'provision --step n a', 'recreate --yes']) {
    const { reason, next } = await projects.run('shop', line);
    expect(reason, line).toBe('host_access_unconfirmed');
    expect(next[0].split(' ').sort()).toEqual(`paddock ${line} --accept-access`.split(' ').sort());
  }
  const { next } = await projects.run('shop', 'up --no-provision');
  expect((await projects.check('shop', next[0])).stderr).toContain(`send ${projects.at('outside')} `);
  await edit(copy('../outside/secret'));
  await up();
  await projects.check('shop', 'destroy --yes');
  await edit(copy('../outside'));
  expect(await refusal()).not.toBeNull();
  await projects.check('shop', 'purge --yes');
  expect(await refusal()).not.toBeNull();
  await edit(copy('../outside/secret'));
  await up();
});

test('--yes accepts nothing and asks nothing, and a terminal asks without it', async () => {
  await edit({});
  await up();
  await edit({ vm_host_ports: [5432] });
  expect(await projects.onTerminal('shop', 'up --yes', () => expect.fail('a script was asked'))).toMatchObject({
    exit: 2,
  });
  expect((await projects.onTerminal('shop', 'up', 'no')).exit).not.toBe(0);
  expect(await refusal()).toContain('port 5432');
  expect((await projects.onTerminal('shop', 'up', 'yes')).exit).toBe(0);
  await up();
});

const commit = () => {
  for (const args of [['init'], ['add', '.'], ['commit', '-m', 'edit']]) projects.git('shop', ...args);
};
const expectAsked = async (directory, line, text) => {
  const { message } = await projects.expectRefusal(directory, `${line} --no-provision`, 'host_access_unconfirmed');
  expect(message.split('asks to: ')[1].split('. Nothing')[0], `${directory}: ${line}`).toBe(text);
};
const sendsSecret = () => `send ${projects.at('outside/secret')} to a guest`;
const withSamePath = () => ({ vm_shares: [{ ...workdirShare().vm_shares[0], same_path: true }] });

/** Leaves the labs as 0.12 has stored them. */
const dropRepositoryRecords = () => rmSync(join(projects.registry, '.accepted-access'), { recursive: true });

test.each([false, true])(
  'every lab of the repository asks for the same addition (upgraded: %s)',
  async (isUpgraded) => {
    const accepted = { ...copy('own'), vm_forward_agent: true };
    await edit(accepted, withSamePath());
    commit();
    await up();
    await projects.check('shop', 'clone try');
    await up(' --lab try');
    projects.git('shop', 'worktree', 'add', '../same');
    await edit({ ...accepted, ...copy('../outside/secret') }, withSamePath());
    commit();
    projects.git('shop', 'worktree', 'add', '../fix');
    projects.git('.', 'clone', 'shop', 'cloned');
    await projects.write('plain/paddock.yml', readFileSync(projects.at('shop/paddock.yml')));
    if (isUpgraded) dropRepositoryRecords();
    for (const [directory, line] of [
      ['shop', 'up --lab try'],
      ['shop', 'up --lab new'],
      ['shop', `up --home ${projects.at('elsewhere')}`],
      ['fix', 'up'],
      ['fix', 'up --from shop'],
      ['cloned', 'up'],
      ['plain', 'up --from shop'],
    ])
      await expectAsked(directory, line, sendsSecret());

    // A worktree needs no answer for its own paths, and one answer serves every lab.
    await projects.check('same', 'up --no-provision');
    await projects.check('fix', 'up --no-provision --accept-access');
    await up(' --lab try');
    await up();
  },
);

test('a worktree asks after a purge, and never gets the main checkout', async () => {
  await edit({});
  commit();
  await up();
  await projects.check('shop', 'purge --yes');
  await edit({}, { vm_shares: [{ host: projects.at('shop'), guest: '/src', readonly: false }] });
  commit();
  projects.git('shop', 'worktree', 'add', '../fix');
  await expectAsked('fix', 'up', `let a guest write to ${projects.at('shop')}`);
});

releaseTest('a clone asks before it copies another checkout in the place of its own', async () => {
  await edit({});
  commit();
  await up();
  await projects.check('shop', 'clone try');
  await projects.repository('other');
  await edit({}, workdirShare('../other'));
  await expectAsked('shop', 'recreate --yes --lab try', `let a guest write to ${projects.at('other')}`);
});

releaseTest('neither a move nor a changed .git loses the record, and other projects do not share it', async () => {
  await projects.write('other/paddock.yml', manifest('other', { ...workdirShare(), vm_host_ports: [5432] }));
  await projects.check('other', 'up');
  await edit({});
  commit();
  await up();
  await projects.check('shop', 'purge --yes');
  await edit({ vm_host_ports: [5432] });
  projects.remove('shop/.git');
  await projects.move('shop', 'moved');
  await expectAsked('moved', 'up', 'let a guest reach port 5432 of this computer');
});

releaseTest("a project that another project's guest can write asks at its first up", async () => {
  await projects.write('other/paddock.yml', manifest('other', workdirShare('../shop')));
  await projects.check('other', 'up');
  await edit({ vm_host_ports: [5432] });
  await expectAsked('shop', 'up', 'let a guest reach port 5432 of this computer');
});

releaseTest('a first up that creates nothing leaves no record', async () => {
  await edit({ vm_image: 'local-absent' });
  expect((await projects.run('shop', 'up')).exit).not.toBe(0);
  await edit({ vm_host_ports: [5432] });
  await up();
});

test('no guest can write the records, and a damaged one refuses the command', async () => {
  await edit({}, workdirShare(projects.registry));
  await projects.expectRefusal('shop', `up --home ${projects.at('elsewhere')}`, 'path_unusable');
  await edit({});
  await up();
  writeFileSync(join(projects.registry, '.accepted-access/0.json'), '{');
  await projects.expectRefusal('shop', 'up', 'path_unusable');
});

test('the client of a remote lab asks before it sends what a local guest has added', async () => {
  await edit({});
  await up();
  await edit({ ...copy('../outside/secret'), vm_host_ports: [5432] });
  const manifests = createManifestFiles(Readable.from([]));
  const { value } = await loadManifest({ manifests }, { file: projects.at('shop/paddock.yml'), cwd: null });
  const ports = {
    manifests,
    layout: { home: projects.at('remote') },
    routing: { addresses: () => [] },
    events: { emit() {} },
  };
  const ask = (request) =>
    requireAcceptedOnClient(ports, { command: 'up', request, manifest: value, context: { env: projects.env } });
  expect(await ask({ yes: true })).toMatchObject({ failures: [{ additions: [sendsSecret()] }] });
  for (const request of [{ acceptAccess: true }, { yes: true }]) expect(await ask(request)).toMatchObject({ ok: true });
});

releaseTest('a lab without a record, and a clone, keep the access that they have', async () => {
  await edit(copy('../outside/secret'));
  await up();
  await projects.check('shop', 'clone copy --writable-shares');
  await up(' --lab copy');
  rmSync(join(projects.registry, 'shop/paddock-access'), { recursive: true });
  dropRepositoryRecords();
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
  const context = { env: projects.env };
  const application = { request: {}, manifest: { desired, inventory: { directory, path: null } }, context };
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
