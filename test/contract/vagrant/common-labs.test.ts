// Small labs of the kinds that are common in public projects, from the Vagrantfile to the text of the manifest.
import { describe, expect, test } from 'vitest';
import { shareOverlaps } from '../../../src/core/shares/model.ts';
import { convert, vagrantfile } from './convert.ts';

const withBox = (box: string, body: string, files = {}, options = {}) =>
  convert('', { Vagrantfile: vagrantfile(body, box), ...files }, options);
const shell = (options: string) => `config.vm.provision "shell", ${options}`;
const messageOf = ({ findings }, wanted: string) => findings.find(({ setting }) => setting === wanted).message;

test.each([
  ['config.vm.synced_folder ENV["VALUE"], "/srv/cache"', 'synced_folder /srv/cache', '--env'],
  [shell('inline: "login", env: { "PASS" => ENV["VALUE"] }'), 'shell env PASS', 'from_env'],
  [shell('inline: "login", args: ["-p", ENV["VALUE"]]'), 'shell args', '--env'],
])('without its variable, %s is reported in the manifest', async (body, setting, remedy) => {
  const { text, differences } = await convert(body);
  expect(differences).toEqual([`${setting}:3`]);
  expect(text.match(/^#.*/gmu).join()).toContain(remedy);
  // An argument cannot be a secret.
  const remaining = setting === 'shell args' ? ['vm.provision shell:3'] : [];
  expect((await convert(body, { 'cache/a': '' }, { env: { VALUE: 'cache' } })).differences).toEqual(remaining);
});

test.each([true, false])('ssh.forward_agent = %s is translated', async (value) => {
  const { text, differences } = await convert(`config.ssh.forward_agent = ${value}`);
  expect([text.includes('vm_forward_agent: true'), differences]).toEqual([value, []]);
});

test('a clone in a shell step differs if it relied on the forwarded agent', async () => {
  const clone = shell('inline: "git clone git@git.test:app"');
  expect((await convert(`config.ssh.forward_agent = true\n${clone}`)).differences).toEqual(['git@git.test:4']);
  expect((await convert(clone)).differences).toEqual([]);
});

test.each([
  ['acme/windows-10', 'path: "a.ps1"', 0, ['vm.box acme/windows-10:2', 'shell a.ps1:3']],
  ['acme/Win2019', 'inline: "Get-Date"', 1, ['vm.box acme/Win2019:2']],
  ['win/darwin-wine', 'inline: "date"', 1, []],
])('%s with %s and another image has %i steps and differs in %j', async (box, options, count, expected) => {
  const overrides = { images: new Map([[null, 'u24']]), cpus: null, memoryBytes: null, network: null };
  const { vars, steps, differences } = await withBox(box, shell(options), { 'a.ps1': 'Get-Date' }, { overrides });
  expect([vars.vm_image, steps.length, differences]).toEqual(['u24', count, expected]);
});

test.each([
  ['virtualbox', '/dev/sdb', 'cloud-init disk'],
  ['virtualbox', '/dev/sdd', 'is /dev/vdc in a node'],
  ['libvirt', '/dev/sdc', 'is /dev/vdc in a node'],
])("with %s, the advice for %s in Ubuntu's box has %j", async (provider, device, advice) => {
  const result = await withBox('ubuntu/jammy64', shell(`inline: "fdisk ${device}"`), {}, { provider });
  expect(messageOf(result, device)).toContain(advice);
});

test("the interface of bento's Fedora has a predictable name", async () => {
  const { vars } = await withBox('bento/fedora-latest', 'config.vm.network "private_network", ip: "192.168.56.5"');
  expect(vars.vm_interface).toBe('enp0s8');
});

describe('folders', () => {
  test.each(['centos/stream9', 'fedora/44-cloud-base'])('%s reports a link that leaves /vagrant', async (box) => {
    const { differences } = await withBox(box, '', { '../shared/a': '', 'app/conf': { link: '../../shared' } });
    expect(differences).toEqual(['app/conf:0']);
  });

  test('the implicit /vagrant stays, and a note names its cost', async () => {
    const result = await convert('');
    expect(result.vars.vm_shares).toEqual([{ host: '.', guest: '/vagrant', readonly: false }]);
    expect(messageOf(result, 'synced_folder /vagrant')).toContain('the cache');
  });

  test('a writable subfolder is a share, unless up would refuse it beside /vagrant', async () => {
    const [body, files] = ['config.vm.synced_folder "app", "/srv/app"', { 'app/a': '' }];
    const alone = await convert(`${body}\nconfig.vm.synced_folder ".", "/vagrant", disabled: true`, files);
    expect([alone.vars.vm_shares, alone.steps]).toEqual([[{ host: 'app', guest: '/srv/app', readonly: false }], []]);

    const { vars, steps, differences } = await convert(body, files);
    expect([vars.vm_shares, steps, differences]).toMatchObject([
      [{ host: '.' }],
      [{ run: expect.stringContaining('mount --bind /vagrant/app /srv/app') }],
      [],
    ]);
    const shares = ['/project', '/project/app'].map((host) => ({ host, readonly: false }));
    expect(shareOverlaps([{ node: 'default', shares }], [])).toHaveLength(1);
  });
});

test('steps are not named after shell keywords', async () => {
  const scripts = ['if [ -f a ]\\nthen\\n  exit 0\\nfi', 'while database; do :; done', 'for i in 1 2; do :; done'];
  const { steps } = await convert(scripts.map((text) => shell(`inline: "${text}"`)).join('\n'));
  expect(steps.map(({ name }) => name)).toEqual(['shell', 'shell-2', 'shell-3']);
});

test('the manifest has no absolute path of the host', async () => {
  const { text } = await convert(shell('path: "a.sh"'), { 'a.sh': 'fdisk /dev/sdb' });
  expect(new Set(text.match(/(?<![\w.])\/[\w./-]+/gu))).toEqual(new Set(['/dev/sdb', '/dev/vdb', '/vagrant']));
});
