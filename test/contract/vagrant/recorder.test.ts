import { generateKeyPairSync } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { convert, evaluate, vagrantfile } from './convert.ts';

const privateKey = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' });
const keyBody = privateKey.split('\n')[1];

test.each([
  ['a syntax error', 'config.vm.hostname = = 1', 3, /syntax error/u],
  ['an exception', '\nraise "no good"', 4, /no good/u],
  ['an exit', 'puts "install it first"\nexit', 4, /install it first/u],
  ['an error in a late block', 'config.vm.define "a" do |a|\n  nil + 1\nend', 4, /NoMethodError/u],
  ['a million machines', '1_000_000.times { |i| config.vm.define "n#{i}" rescue nil }', 3, /more than 200 machines/u],
  ['endless output', 'loop { puts "x" * 999 }', 3, /1 MiB/u],
  ['an endless loop', '\nloop { }', 4, /still running after 1 s/u],
  ['a file in the home directory', 'File.read("#{Dir.home}/lab.yml")', 3, /~\/lab\.yml.*empty home/u],
])('%s names its line and writes nothing', async (_, body, line, problem) => {
  const { result, root } = await evaluate({ Vagrantfile: vagrantfile(body), '~/lab.yml': '' }, { timeoutSeconds: 1 });
  expect(result.failures).toMatchObject([
    { reason: 'vagrantfile_failed', file: join(root, 'Vagrantfile'), line, problem: expect.stringMatching(problem) },
  ]);
  expect(readdirSync(root)).toEqual(['Vagrantfile']);
});

test('an error in a loaded file names that file', async () => {
  const { result, root } = await evaluate({ Vagrantfile: 'require_relative "lib"', 'lib.rb': '\nENV.fetch("SIZE")' });
  expect(result.failures).toMatchObject([{ file: join(root, 'lib.rb'), line: 2, variables: ['SIZE'] }]);
});

test('the file gets only the named variables, and its reads are listed', async () => {
  const body =
    'ENV["OWN"] = "c"\nconfig.vm.hostname = [ENV["NAME"], ENV.fetch("TOKEN", "b"), ENV["OWN"], *Dir.children(Dir.home)].join("-")';
  const { hosts, variables } = await convert(body, { '~/file': '' }, { env: { NAME: 'children' } });
  // The value is a word of the file, so it is not private.
  expect(hosts.default.nodename).toBe('children-b-c');
  expect(variables).toEqual([
    { name: 'NAME', line: 4, passed: true },
    { name: 'TOKEN', line: 4, passed: false },
  ]);
});

test.each([
  'system("touch made")',
  '`touch made`; $?.success? or raise',
  'Kernel.exec("touch", "made")',
  'Process.spawn("touch made")',
  'IO.popen("touch made") { |io| io.read }',
  'Open3.capture3("touch made")',
  'open("|touch made").read',
  'File.write("made", "x")',
  'File.open("made", "w") { |file| file.puts "x" }',
  'File.new("kept", File::WRONLY | File::TRUNC).close',
  'open("kept", mode: "a") { |file| file << "x" }',
  'Pathname.new("made").write("x")',
  'FileUtils.mkdir_p("made")',
  'FileUtils.touch("made")',
  'FileUtils.cp("kept", "made")',
  'FileUtils.mv("kept", "made")',
  'FileUtils.rm_rf("kept")',
  'File.symlink("kept", "made")',
])('%s is reported and not performed', async (body) => {
  const { root, differences } = await convert(body, { kept: 'old' });
  expect(differences).toEqual([expect.stringMatching(/(?:made|kept):3$/u)]);
  expect(readdirSync(root)).toEqual(['Vagrantfile', 'kept']);
  expect(readFileSync(join(root, 'kept'), 'utf8')).toBe('old');
});

test('plugin checks, old methods and the state of an earlier Vagrant run do not change the result', async () => {
  const body = `require "vagrant-hostmanager"
    raise unless Vagrant.has_plugin?("any") && File.exists?("Vagrantfile") && !Vagrant::Util::Platform.windows?
    system "vagrant plugin install any"
    config.hostmanager.enabled = true
    config.vm.provider :virtualbox do |vb|
      unless File.exist?("old.vdi")
        vb.customize ["createhd", "--filename", "old.vdi", "--size", 2048]
        vb.customize ["storageattach", :id, "--type", "hdd", "--medium", "old.vdi"]
      end
    end`;
  const { vars, differences } = await convert(body, { 'old.vdi': '' });
  expect([vars.vm_disks, differences]).toEqual([[{ name: 'disk1', size: '2GiB', fs: 'none' }], []]);
});

test.each([
  ['the home directory', 'File.read("#{Dir.home}/.ssh/id_rsa")', { KEY_ID_RSA: { from_file: '~/.ssh/id_rsa' } }],
  ['the project', 'File.open("keys/lab").read.lines.join', { KEY_LAB: { from_file: 'keys/lab' } }],
  ['the Vagrantfile', JSON.stringify(privateKey), { KEY_1: { from_env: 'KEY_1' } }],
])('a private key from %s becomes a secret', async (_, key, env) => {
  const body = `key = ${key}\nconfig.vm.provision "shell", inline: "echo \\"#{key}\\" >key"\nsystem "echo #{key}"`;
  const { text, findings, steps, differences } = await convert(body, {
    '~/.ssh/id_rsa': privateKey,
    'keys/lab': privateKey,
  });
  expect(text + JSON.stringify(findings)).not.toContain(keyBody);
  expect(steps).toMatchObject([{ env, run: expect.stringContaining(`\${${Object.keys(env)[0]}}`) }]);
  expect(differences.includes('shell:4')).toBe('KEY_1' in env);
});

test('a key that is the whole value of a variable needs no edit', async () => {
  const body =
    'config.vm.provision "shell", inline: "true", env: { PUB: File.readlines("#{Dir.home}/.ssh/a.pub").first.strip }';
  expect(await convert(body)).toMatchObject({
    steps: [{ env: { PUB: { from_file: '~/.ssh/a.pub' } } }],
    differences: [],
  });
});

test('a branch that depends on a file in the real home directory is reported', async () => {
  const body = 'File.exist?("#{Dir.home}/.gitconfig")\nPathname.new("#{Dir.home}/.absent").exist?';
  expect((await convert(body, { '~/.gitconfig': '' })).differences).toEqual(['~/.gitconfig:3']);
});

test('CRLF, a byte order mark, quotes, templates and non-ASCII text survive', async () => {
  const script = `echo "it's {{ .Größe }}" '#{x} \\ 日本語 🐎'\n\tprintf '%s: no\\n' "$1"  \n`;
  const body = `config.vm.provision "größe", type: "shell", args: ["no", "0755", "a: b", "é {{ x }}"], inline: <<-'END'\n${script}END`;
  const { steps, text } = await convert('', { Vagrantfile: `\uFEFF${vagrantfile(body).replaceAll('\n', '\r\n')}` });
  expect(steps).toMatchObject([
    { name: 'größe', run: `#!/bin/bash\n${script}`, args: ['no', '0755', 'a: b', 'é {{ x }}'] },
  ]);
  expect(text.match(/!unsafe/gu)).toHaveLength(2);
});

test.each([
  ['VagrantPlugins::ProviderVirtualBox::Driver::Meta.new.version', '7.1.0'],
  ['abort "no Vagrant" unless Gem.loaded_specs["vagrant"]; Gem.loaded_specs["vagrant"].version', '2.4.9'],
  ['require "vagrant/util/deep_merge"; Vagrant::Util::DeepMerge.deep_merge({a: "x"}, {b: 2})', { a: 'x', b: 2 }],
  ['Vagrant::Util::DeepMerge.deep_merge({a: {b: 1, c: [1]}}, {a: {c: [2]}})', { a: { b: 1, c: [2] } }],
  ['require "open-uri"; require "net/http"; require "csv"; CSV.parse_line("a,b")', ['a', 'b']],
])('%s gives %j', async (code, expected) => {
  const { steps, differences } = await convert(passValue(code));
  expect([JSON.parse(steps[0].env.VALUE), differences]).toEqual([expected, []]);
});

function passValue(code) {
  return `config.vm.provision "shell", inline: "true", env: { VALUE: (${code}).to_json }`;
}

test.each([
  ['File.write("peers.txt", "a\\n")', []],
  ['File.open("peers.txt", "w").puts "a"', []],
  ['File.write("peers.txt", ""); File.write("peers.txt", "a\\n", mode: "a")', []],
  ['FileUtils.cp("same.txt", "peers.txt")', []],
  ['File.write("peers.txt", "b\\n")', ['peers.txt:3']],
  ['File.write("peers.txt", "a\\n", mode: "a")', ['peers.txt:3']],
  ['File.open("peers.txt", "a") { |file| file << "x" * (65 << 20) }', ['peers.txt:3']],
])('%s differs only if it changes the contents', async (body, expected) => {
  const { root, differences } = await convert(body, { 'peers.txt': 'a\n', 'same.txt': 'a\n' });
  expect([differences, readFileSync(join(root, 'peers.txt'), 'utf8')]).toEqual([expected, 'a\n']);
});

const copy = 'require "fileutils"; FileUtils.cp("default.yml", "local.yml")';

test.each([
  [`${copy}; File.read("local.yml")`, 'a: 1'],
  [
    `${copy}; [YAML.load_file("local.yml"), File.exist?("./local.yml"), Pathname.new("local.yml").read]`,
    [{ a: 1 }, true, 'a: 1'],
  ],
  [
    `${copy}; open("local.yml", "a") { |f| f << 2 }; [*File.foreach("local.yml"), IO.read("default.yml")]`,
    ['a: 12', 'a: 1'],
  ],
  [`${copy}; File.delete("local.yml"); File.exist?("local.yml")`, false],
  ['File.write("new", "x"); File.rename("new", "local.yml"); File.read("local.yml")', 'x'],
  ['FileUtils.mkdir_p("local.d"); FileUtils.cp("default.yml", "local.d"); File.read("local.d/default.yml")', 'a: 1'],
  ['File.open("local.yml", "w", &:path)', 'local.yml'],
  ['File.write("local.rb", "$n = $n.to_i + 1"); load "local.rb"; require_relative "local"; require "./local"; $n', 2],
])('later reads see the write in %s', async (code, expected) => {
  const { root, steps, differences } = await convert(passValue(code), { '.gitignore': '', 'default.yml': 'a: 1' });
  expect(JSON.parse(steps[0].env.VALUE)).toEqual(expected);
  expect(differences).toContainEqual(expect.stringMatching(/^local\.\w+:3$/u));
  expect(readdirSync(root)).toEqual(['.git', '.gitignore', 'Vagrantfile', 'default.yml']);
  expect(readFileSync(join(root, 'default.yml'), 'utf8')).toBe('a: 1');
});

test('the copy of a key stays masked', async () => {
  const body =
    'FileUtils.cp("key", "copy"); config.vm.provision "shell", inline: "true", env: { K: File.read("copy") }';
  expect((await convert(body, { key: privateKey })).steps[0].env).toEqual({ K: { from_file: 'key' } });
});
