import { expect, test } from 'vitest';
import { firstRows, releaseTest, sampleRows } from '../../setup/tiers.ts';
import { convert, evaluate, readConversion, vagrantfile } from './convert.ts';

const secret = 'zq7-made-up';
const files = {
  '.gitignore': 's.*\nprivate/\n',
  's.yml': `# A file that is left out\ntoken: ${secret}\npin: 739154\nother: xk2-second\n`,
  's.json': JSON.stringify({ token: secret }),
  's.rb': `LOCAL = '${secret}'`,
  's.env': `A=1\nKEY=${secret}\n`,
  'private/token': `${secret}\n`,
  link: { link: 'private/token' },
  'open.yml': 'color: turquoise',
  'site.yml': '[]',
  'a.sh': 'true',
};
const fromYaml = 'YAML.load_file("s.yml")["token"]';
const shell = (options: string) => `config.vm.provision "shell", ${options}`;
const ansible = (options: string) => `config.vm.provision "ansible", playbook: "site.yml", ${options}`;

async function convertWith(source: string, body: string) {
  const env = source.includes('ENV') ? { GIVEN: secret } : {};
  const result = await convert(`v = (${source})\n${body}`, files, { env });
  expect(result.text + JSON.stringify(result.findings)).not.toMatch(/zq7|made-up|enE3|739154|xk2/iu);
  return result;
}

test.each(
  sampleRows(4, [
    [fromYaml, { from_env: 'TOKEN' }],
    ['ENV["GIVEN"]', { from_env: 'GIVEN' }],
    ['"Bearer #{ENV["GIVEN"]}"', { from_env: 'TOKEN' }],
    ['File.read("private/token").strip', { from_file: 'private/token' }],
    ['Pathname.new("link").read', { from_file: 'link' }],
    ['JSON.parse(File.open("s.json", &:read))["token"]', { from_env: 'TOKEN' }],
    ['File.foreach("s.env").to_a.last.split("=").last', { from_env: 'TOKEN' }],
    ['load "s.rb"; LOCAL', { from_env: 'TOKEN' }],
    ['require_relative "s"; LOCAL', { from_env: 'TOKEN' }],
    ['FileUtils.cp("s.yml", "c.yml"); YAML.load_file("c.yml")["token"]', { from_env: 'TOKEN' }],
    ['YAML.load_file("s.yml")["pin"]', { from_env: 'TOKEN' }],
  ]),
)('the variable of a step with the value %s becomes a secret', async (source, expected) => {
  const { steps, differences } = await convertWith(source, shell('inline: "true", env: { TOKEN: v, MODE: "plain" }'));
  expect(steps[0].env).toEqual({ TOKEN: expected, MODE: 'plain' });
  expect(differences.includes('shell env TOKEN:4')).toBe(expected.from_env === 'TOKEN');
});

test.each(
  sampleRows(6, [
    shell('inline: "login -p#{v}"'),
    shell('inline: "# #{v}\\ntrue"'),
    shell('inline: "echo #{[v].pack("m0")} #{v.upcase}"'),
    shell('path: "a.sh", args: ["--token=#{v}"]'),
    shell('path: "https://user:#{v}@host.test/a.sh"'),
    shell('inline: "true", name: v'),
    shell('inline: "true", env: { v => "1" }'),
    'config.vm.provision v, type: "shell", inline: "true"',
    'config.vm.provision("shell") { |s| s.inline = "echo #{v}" }',
    'config.vm.provision "file", source: "a.sh", destination: "/tmp/#{v}"',
    'config.vm.provision "ansible_local", playbook: "site.yml", extra_vars: { token: v }',
    ansible('extra_vars: { db: { token: v } }'),
    ansible('host_vars: { "default" => { token: v } }'),
    ansible('groups: { "all:vars" => { token: v } }'),
    ansible('raw_arguments: ["-e", "token=#{v}"]'),
  ]),
)('%s is reported and left out', async (body) => {
  for (const source of [fromYaml, 'ENV["GIVEN"]']) {
    const { steps, findings } = await convertWith(source, `${body}\n${shell('inline: "uptime"')}`);
    expect(steps).toMatchObject([{ run: 'uptime' }]);
    expect(findings).toContainEqual(expect.objectContaining({ level: 'behavior', kind: 'secret' }));
  }
});

test.each(
  firstRows(1, [
    ['outside the project', '../token', { '.gitignore': '' }],
    ['that is untracked', 'token', { '.gitignore': '' }],
    ['in a project without Git', 'token', {}],
  ]),
)('a file %s is private', async (_, path, project) => {
  const body = shell(`inline: "true", env: { "TOKEN" => File.read("${path}") }`);
  const { text, steps } = await convert(body, project, { untracked: { [path]: secret } });
  expect([text.includes(secret), steps[0].env]).toEqual([
    false,
    { TOKEN: { from_file: expect.stringMatching(/token$/u) } },
  ]);
});

test.each(firstRows(1, ['Vagrantfile', '']))(
  'an untracked Vagrantfile gives only its structure, with .gitignore "%s"',
  async (rule) => {
    const machine = `config.vm.define "web"
    config.vm.hostname = "shop.test"
    config.vm.network "private_network", ip: "192.168.57.10"
    config.vm.network "forwarded_port", guest: 80, host: 8080
    config.vm.provider(:virtualbox) { |p| p.customize ["modifyvm", :id, "--memory", "3072"] }`;
    const body = `${machine}
    config.vm.synced_folder ".", "/srv", mount_options: ["password=${secret}"]
    system "login ${secret}"
    ${shell(`path: "a.sh", env: { "TOKEN" => "${secret}" }`)}
    ${shell(`inline: "login ${secret}"`)}`;
    const untracked = { Vagrantfile: vagrantfile(body) };
    const { result } = await evaluate({ ...files, '.gitignore': rule }, { untracked });
    const converted = readConversion(result);
    expect(JSON.stringify(result)).not.toMatch(/zq7|made-up/u);
    expect(converted.steps.at(-1)).toMatchObject({ script: 'a.sh', env: { TOKEN: { from_env: 'TOKEN' } } });
    expect(converted.hosts).toEqual((await convert(`${machine}\nconfig.vm.synced_folder ".", "/srv"`)).hosts);
  },
);

test.each(firstRows(1, ['-p#{v}', '#{v.shellescape}']))(
  'a password without a long word is found in %s',
  async (text) => {
    const password = 'a$1 b:2,c!';
    const body = (source: string) => `v = ${source}\n${shell(`inline: "login ${text}"`)}`;
    const results = [
      await convert(body('ENV["GIVEN"]'), {}, { env: { GIVEN: password } }),
      await convert(body(fromYaml), { ...files, 's.yml': `token: '${password}'` }),
    ];
    for (const result of results) expect(result).toMatchObject({ steps: [], differences: ['vm.provision shell:4'] });
  },
);

releaseTest('a playbook reads a private extra variable from its environment', async () => {
  const { steps } = await convertWith('ENV["GIVEN"]', ansible('extra_vars: { token: v, size: 2 }'));
  expect(steps).toMatchObject([
    { extra_vars: { token: "{{ lookup('env', 'GIVEN') }}", size: 2 }, env: { GIVEN: { from_env: 'GIVEN' } } },
  ]);
});

releaseTest('different values of one variable get different secrets', async () => {
  const body = `v.values_at("token", "other").each { |t| ${shell('inline: "true", env: { T: t }')} }`;
  const { steps } = await convertWith('YAML.load_file("s.yml")', body);
  expect(steps.map(({ env }) => env.T)).toEqual([{ from_env: 'T' }, { from_env: 'T_2' }]);
});

test.each(
  firstRows(1, [
    'system "login #{v} #{[v].pack("m0")}"',
    'File.write("out-#{v}", "")',
    'config.vm.provider(:virtualbox) { |p| p.customize ["guestproperty", "set", :id, "token", v] }',
    'config.vm.synced_folder ".", "/srv", mount_options: ["password=#{v}"]',
    'config.ssh.password = v; config.vm.box_url = "https://#{v}@host.test"',
  ]),
)('the report of %s lacks the value', async (body) => {
  expect((await convertWith(fromYaml, body)).findings).not.toEqual([]);
});

test('counters, names and the values of other files stay in the steps', async () => {
  const body = `(1..ENV["WORKERS"].to_i).each { |i| config.vm.define("web#{i}") { |m|
    m.vm.provision "shell", inline: "echo web#{i} #{YAML.load_file("open.yml")["color"]} #{__dir__}; sleep 2" } }`;
  const { steps, hosts, differences } = await convert(body, files, { env: { WORKERS: '2' } });
  expect([Object.keys(hosts), differences]).toEqual([['web1', 'web2'], []]);
  expect(steps[0].run).toContain('turquoise');
});

test.each(
  sampleRows(6, [
    'config.vm.hostname = "web-#{v}"',
    'config.vm.hostname = "web.#{v.upcase}.test"',
    'config.vm.define v',
    'config.vm.synced_folder ".", "/srv/#{v}"',
    'config.vm.synced_folder "data/#{[v].pack("m0")}", "/srv", create: true',
    'config.ssh.username = v',
    'config.timezone.value = v',
    'config.hostmanager.aliases = ["#{v}.test"]',
    'config.vm.disk :disk, size: "1GB", name: v',
    'config.vm.network "forwarded_port", guest: 80, host: 8080, host_ip: v',
    'config.vm.network "private_network", ip: v',
    'config.vm.provider(:virtualbox) { |p| p.customize ["createhd", "--filename", v, "--size", 1024] }',
  ]),
)('the setting in %s is reported and left out', async (body) => {
  for (const source of [fromYaml, 'ENV["GIVEN"]']) {
    const { findings, hosts } = await convertWith(source, body);
    expect(Object.keys(hosts)).toHaveLength(1);
    expect(findings).toContainEqual(expect.objectContaining({ level: 'behavior', kind: 'secret' }));
  }
});

releaseTest('a number is private in a name', async () => {
  const { differences } = await convertWith('YAML.load_file("s.yml")["pin"]', 'config.vm.hostname = v.to_s');
  expect(differences).toEqual(['vm.hostname:4']);
});

releaseTest('a folder keeps its other options', async () => {
  const body = 'config.vm.synced_folder ".", "/srv", mount_options: ["ro", "password=#{v}"]';
  const open = await convert('config.vm.synced_folder ".", "/srv", mount_options: ["ro"]', files);
  expect((await convertWith(fromYaml, body)).hosts).toEqual(open.hosts);
});

test.each(firstRows(1, ['config.vm.hostname = "#{v}1"', shell('inline: "login #{v}"')]))(
  'a short value stays out of %s',
  async (body) => {
    const { text, differences } = await convert(`v = ENV["GIVEN"]\n${body}`, {}, { env: { GIVEN: 'qz' } });
    expect([text.includes('qz'), differences.length]).toEqual([false, 1]);
  },
);

releaseTest('counts, sizes, ports, addresses and the box shape the lab', async () => {
  const env = { NODES: '3', MEMORY: '3072', PORT: '18080', NET: '192.168.57', DISK: '30GB', BOX: 'debian/trixie64' };
  const body = (
    read: (name: string) => string,
  ) => `(1..${read('NODES')}.to_i).each { |i| config.vm.define("web#{i}") { |m|
    m.vm.box = ${read('BOX')}
    m.vm.hostname = "web-#{i}"
    m.vm.network "private_network", ip: ${read('NET')} + ".#{10 + i}"
    m.vm.network "forwarded_port", guest: 80, host: ${read('PORT')}.to_i + i
    m.vm.disk :disk, size: ${read('DISK')}, primary: true
    m.vm.provider(:virtualbox) { |p| p.customize ["modifyvm", :id, "--memory", ${read('MEMORY')}] } } }`;
  const settings = ({ text }) => text.replace(/^#.*\n/gmu, '');
  const expected = settings(await convert(body((name) => `"${env[name]}"`)));
  expect(expected).toMatch(/192\.168\.57\.13/u);
  expect(
    settings(
      await convert(
        body((name) => `ENV["${name}"]`),
        {},
        { env },
      ),
    ),
  ).toBe(expected);
  const ignored = { ...files, 's.json': JSON.stringify(env) };
  expect(
    settings(
      await convert(
        body((name) => `JSON.parse(File.read("s.json"))["${name}"]`),
        ignored,
      ),
    ),
  ).toBe(expected);
});
