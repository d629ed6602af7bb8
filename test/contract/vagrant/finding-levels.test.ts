// Settings that are a note in one lab and a difference in another.
import { expect, test } from 'vitest';
import { convert, vagrantfile } from './convert.ts';

const jammy = (body, files = {}) => convert('', { Vagrantfile: vagrantfile(body, 'ubuntu/jammy64'), ...files });
const shell = (options) => `config.vm.provision "shell", ${options}`;
const virtualbox = (body) => `config.vm.provider("virtualbox") { |v| ${body} }`;
const drive = (medium) =>
  virtualbox(`v.customize ["storageattach", :id, "--type", "dvddrive", "--medium", "${medium}"]`);
const key = '#{File.read(Dir.home + "/.ssh/id_rsa")}';
const optionalValue = shell('inline: "echo $PROXY", env: { "PROXY" => {}["proxy"] }');
const desktop = shell('inline: "apt-get install -y xfce4"');

test.each([
  [optionalValue, 'shell env PROXY'],
  [shell('inline: "echo $1", args: [nil]'), 'shell args'],
  [virtualbox('v.gui = true'), 'virtualbox gui'],
  [`${virtualbox('v.gui = false')}; ${desktop}`, 'virtualbox gui'],
  [drive('emptydrive'), 'virtualbox storageattach'],
  [shell(`inline: %(echo "${key}" >k)`), 'shell'],
  [shell(`inline: %(cat >k <<END\\n${key}\\nEND)`), 'shell'],
])('%s is a note', async (body, setting) => {
  expect(await jammy(body)).toMatchObject({ differences: [], notes: expect.arrayContaining([`${setting}:3`]) });
});

test.each([
  [`ENV["SETTINGS"]; ${optionalValue}`, 'shell env PROXY'],
  [`${virtualbox('v.gui = true')}; ${desktop}`, 'virtualbox gui'],
  [`config.vm.provider("libvirt") { |v| v.graphics_type = "spice" }; ${desktop}`, 'libvirt graphics_type'],
  [drive('tools.iso'), 'virtualbox storageattach'],
  [shell(`inline: %(echo '${key}' >k)`), 'shell'],
  [shell(`inline: %(cat >k <<'END'\\n${key}\\nEND)`), 'shell'],
  [shell(`inline: %(#!/usr/bin/python3\\nprint("${key}"))`), 'shell'],
  [shell(`inline: "echo $1", args: ["${key}"]`), 'shell'],
  ['config.timezone.value = :host', 'timezone.value'],
  ['config.vm.network "private_network", ip: "172.20.0.5", netmask: "255.255.0.0"', 'private_network'],
])('%s differs', async (body, setting) => {
  expect((await jammy(body)).differences).toEqual([`${setting}:3`]);
});

const keyFile = '.vagrant/machines/default/virtualbox/private_key';
const playbook = 'vm.provision "ansible", playbook: "site.yml"';

test.each([
  [`config.${playbook}, inventory_path: "hosts"`, 'note'],
  [`config.vm.define "a"; config.vm.define("default") { |m| m.${playbook}, inventory_path: "hosts" }`, 'note'],
  [`config.${playbook}`, 'behavior'],
])("with %s, Vagrant's key in an inventory has the level %s", async (body, level) => {
  const { findings, differences } = await jammy(body, {
    'site.yml': '',
    hosts: `default ansible_ssh_private_key_file=${keyFile}\n`,
  });
  expect(findings.filter(({ setting }) => setting === keyFile)).toMatchObject([{ level }]);
  expect(differences).toHaveLength(level === 'note' ? 0 : 1);
});

test("a step does not override another variable with Vagrant's key", async () => {
  const hosts = `default ansible_ssh_private_key_file=${keyFile} deploy_key=${keyFile}\n`;
  const { differences } = await jammy(`config.${playbook}, inventory_path: "hosts"`, { 'site.yml': '', hosts });
  expect(differences).toEqual([`${keyFile}:1`]);
});

test('a lab that only installs sshpass gets a note about the password', async () => {
  const { steps, notes, differences } = await jammy(
    `config.vm.define "a"; config.vm.define "b"; ${shell('inline: "apt-get install -y sshpass"')}`,
    { 'keys.sh': 'sshpass -p vagrant ssh-copy-id b\n' },
  );
  expect([notes, differences]).toEqual([expect.arrayContaining(['password login:3']), []]);
  expect(steps.map(({ name }) => name)).not.toContain('password-logins');
});

test('the time zone is written for the lab or for its machine', async () => {
  expect(await jammy('config.timezone.value = "Europe/Oslo"')).toMatchObject({
    vars: { vm_timezone: 'Europe/Oslo' },
    differences: [],
  });
  const { hosts, vars, differences } = await jammy(
    'config.vm.define "a"; config.vm.define("b") { |m| m.timezone.value = "UTC" }',
  );
  expect([vars.vm_timezone, hosts.b.vm_timezone, differences]).toEqual([undefined, 'UTC', []]);
});
