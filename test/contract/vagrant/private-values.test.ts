import { expect, test } from 'vitest';
import { convert } from './convert.ts';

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

test.each([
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
])('the variable of a step with the value %s becomes a secret', async (source, expected) => {
  const { steps, differences } = await convertWith(source, shell('inline: "true", env: { TOKEN: v, MODE: "plain" }'));
  expect(steps[0].env).toEqual({ TOKEN: expected, MODE: 'plain' });
  expect(differences.includes('shell env TOKEN:4')).toBe(expected.from_env === 'TOKEN');
});

test.each([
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
])('%s is reported and left out', async (body) => {
  for (const source of [fromYaml, 'ENV["GIVEN"]']) {
    const { steps, findings } = await convertWith(source, `${body}\n${shell('inline: "uptime"')}`);
    expect(steps).toMatchObject([{ run: 'uptime' }]);
    expect(findings).toContainEqual(expect.objectContaining({ level: 'behavior', kind: 'secret' }));
  }
});

test.each(['-p#{v}', '#{v.shellescape}'])('a password without a long word is found in %s', async (text) => {
  const password = 'a$1 b:2,c!';
  const body = (source: string) => `v = ${source}\n${shell(`inline: "login ${text}"`)}`;
  const results = [
    await convert(body('ENV["GIVEN"]'), {}, { env: { GIVEN: password } }),
    await convert(body(fromYaml), { ...files, 's.yml': `token: '${password}'` }),
  ];
  for (const result of results) expect(result).toMatchObject({ steps: [], differences: ['vm.provision shell:4'] });
});

test('a playbook reads a private extra variable from its environment', async () => {
  const { steps } = await convertWith('ENV["GIVEN"]', ansible('extra_vars: { token: v, size: 2 }'));
  expect(steps).toMatchObject([
    { extra_vars: { token: "{{ lookup('env', 'GIVEN') }}", size: 2 }, env: { GIVEN: { from_env: 'GIVEN' } } },
  ]);
});

test('different values of one variable get different secrets', async () => {
  const body = `v.values_at("token", "other").each { |t| ${shell('inline: "true", env: { T: t }')} }`;
  const { steps } = await convertWith('YAML.load_file("s.yml")', body);
  expect(steps.map(({ env }) => env.T)).toEqual([{ from_env: 'T' }, { from_env: 'T_2' }]);
});

test.each([
  'system "login #{v} #{[v].pack("m0")}"',
  'File.write("out-#{v}", "")',
  'config.vm.provider(:virtualbox) { |p| p.customize ["guestproperty", "set", :id, "token", v] }',
  'config.vm.synced_folder ".", "/srv", mount_options: ["password=#{v}"]',
  'config.ssh.password = v; config.vm.box_url = "https://#{v}@host.test"',
])('the report of %s lacks the value', async (body) => {
  expect((await convertWith(fromYaml, body)).findings).not.toEqual([]);
});

test('counters, names and the values of other files stay in the steps', async () => {
  const body = `(1..ENV["WORKERS"].to_i).each { |i| config.vm.define("web#{i}") { |m|
    m.vm.provision "shell", inline: "echo web#{i} #{YAML.load_file("open.yml")["color"]} #{__dir__}; sleep 2" } }`;
  const { steps, hosts, differences } = await convert(body, files, { env: { WORKERS: '2' } });
  expect([Object.keys(hosts), differences]).toEqual([['web1', 'web2'], []]);
  expect(steps[0].run).toContain('turquoise');
});
