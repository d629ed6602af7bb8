// The options of steps on two mini guests, with the cache.
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { copyMiniImages, prepareMiniImage } from '../../../lab/images/mini-image.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';

const secret = 'token-4711';
const timeout = 900_000;
let lab: Lab;
let cwd = '';

const inGuest = async (node: string, script: string) => (await lab.runGuest(node, script, { cwd })).stdout;
const paddock = (line: string, exit = 0, token = secret) =>
  lab
    .check(`${line} --json`, { cwd, env: { TOKEN: token }, timeoutMs: 400_000, exit })
    .then(({ stdout }) => JSON.parse(stdout));
const statusesOf = ({ provisioning }, step: string) =>
  provisioning.steps.find(({ name }) => name === step).nodes.map(({ status }) => status);

function writeManifest({ argument = "it's $HOME", role = 'standby', manual = 'test ! -e refuse && touch reset' } = {}) {
  const steps = [
    { name: 'profile', run: "echo 'export FROM=$(id -un)' >>/etc/profile", become: true },
    { name: 'reset', run: manual, manual: true, serial: true },
    { name: 'user', script: 'setup.sh', args: ['user', argument], login: true },
    { name: 'root', script: 'setup.sh', args: 'root "$PADDOCK_NODE x"', login: true, become: true, hosts: 'all:!db' },
    { name: 'secret', run: 'echo "$TOKEN"; echo "${#TOKEN}" >length', hosts: 'all,&db' },
    { name: 'tree', copy: 'app/', to: '/srv/app', exclude: ['.git'], mode: 660, owner: 'dba' },
    { name: 'file', copy: 'app/sub/f', to: '/etc/app/key', mode: '0400', owner: 'dba:root' },
  ];
  const sizes = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: 256, vm_disk: 1, vm_disks: [] };
  const db = {
    vars: { vm_env: { TOKEN: { from_env: 'TOKEN' } } },
    hosts: { b: { ansible_host: '10.10.10.11', vm_env: { ROLE: role } } },
  };
  const vars = { ...sizes, node_admin_username: 'dba', vm_env: { ROLE: 'none' }, vm_provision: steps };
  const all = { vars, hosts: { a: { ansible_host: '10.10.10.10' } }, children: { db } };
  writeFileSync(join(cwd, 'paddock.yml'), JSON.stringify({ all }));
}

async function rebuild(changes: object, token = secret) {
  writeManifest(changes);
  await paddock('purge --yes');
  return (await paddock('up --cache', 0, token)).cache;
}

beforeAll(async () => {
  const cache = mkdtempSync('/tmp/paddock-cache-');
  copyMiniImages(prepareMiniImage(), cache);
  lab = openLab({ manifest: '', cache, isolateNetwork: true });
  cwd = mkdtempSync(join(lab.folder, 'project-'));
  writeFileSync(join(cwd, 'setup.sh'), 'false\n[[ -n $1 ]] && echo "$FROM|$ROLE|$2" >"$1"\n');
  const files =
    'umask 022; mkdir -p app/sub app/.git; echo data >app/sub/f; ln -s sub/f app/link; truncate -s 1G app/.git/pack';
  execFileSync('sh', ['-ec', files], { cwd });
  writeManifest();
  await paddock('up --cache');
}, timeout);
afterAll(() => lab.close(() => rmSync(lab.cache, { recursive: true })));

test('a script without #! gets a login shell, its arguments and the variables of its node', async () => {
  expect(await inGuest('a', 'cat user root length')).toBe("dba|none|it's $HOME\nroot|none|a x\n");
  expect(await inGuest('b', 'cat user root length')).toBe("dba|standby|it's $HOME\n10\n");
});

test('a secret of vm_env is in no log, state or template record', async () => {
  expect(await lab.output('logs --source provision b', { cwd })).toContain('***');
  expect(spawnSync('grep', ['-rIl', secret, lab.folder, lab.cache], { encoding: 'utf8' }).stdout).toBe('');
});

test('copies have their mode and owner, and lack the excluded files', async () => {
  const script =
    'cd /srv/app; ls -A; stat -c "%n %a %U" . sub sub/f link; stat -c "%a %U:%G" /etc/app/key; cat link /etc/app/key';
  expect(await inGuest('b', script)).toBe(
    'link\nsub\n. 755 dba\nsub 755 dba\nsub/f 660 dba\nlink 777 dba\n400 dba:root\ndata\ndata\n',
  );
});

test('a manual, serial step runs by name, stops at a failure and leaves the lab settled', async () => {
  await inGuest('a', 'touch refuse');
  expect(statusesOf(await paddock('provision --step reset', 1), 'reset')).toEqual(['failed', 'pending']);
  await paddock('plan --exit-code');
  await paddock('up');
  expect(await inGuest('b', 'ls reset')).toBe('');
  await inGuest('a', 'rm refuse');
  expect(statusesOf(await paddock('provision --step reset'), 'reset')).toEqual(['done', 'done']);
  expect(await inGuest('b', 'ls reset')).toBe('reset\n');
});

test('the template survives an edit of a manual step, but not of args, vm_env or a secret', { timeout }, async () => {
  expect(await rebuild({ manual: 'touch other' })).toMatchObject({ result: 'hit' });
  expect(await inGuest('b', 'ls')).toBe('length\nuser\n');
  expect(await rebuild({ argument: 'new' })).toMatchObject({
    result: 'prefix',
    message: expect.stringMatching(/step \S+ changed/u),
  });
  expect(await inGuest('b', 'cat user')).toBe('dba|standby|new\n');
  expect(await rebuild({ role: 'primary' })).toMatchObject({
    result: 'prefix',
    message: expect.stringMatching(/step \S+ changed/u),
  });
  expect(await inGuest('b', 'cat user')).toBe("dba|primary|it's $HOME\n");
  expect(await rebuild({}, 'abc')).toMatchObject({
    result: 'prefix',
    message: expect.stringContaining('secret TOKEN'),
  });
  expect(await inGuest('b', 'cat length')).toBe('3\n');
});
