// Follows the README and the getting-started page as a reader would, with the mini image published as u24.
import { chownSync, cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { startMirror } from '../fakes/image-mirror.ts';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { checkout } from '../lab/checkout.ts';
import { prepareMiniImage } from '../lab/mini-image.ts';
import { openLab } from '../lab/open-lab.ts';
import { commitWorkingTree } from '../lab/source-repository.ts';

const timeout = 5 * 60_000;
const source = temporaryDirectory('paddock-source-');

const [installation, ...examples] = codeBlocks('README.md');
const conversion = examples.find(({ text }) => text.includes('init --from'));
const readme = examples.filter((block) => block !== conversion);

const installations = {
  'its own instructions': `cd ../source && ${installation.text}`,
  'the tarball':
    'cd ../source && npm pack --pack-destination ~ && cd && npm install -g ./paddock-*.tgz && rm -r source',
  'a Git URL': 'npm install -g --allow-git=all "git+file://$HOME/source" && rm -r ../source',
};

beforeAll(() => {
  commitWorkingTree(source);
});

test('the commands in the README work for an ordinary user', { tags: ['root'] }, async () => {
  const { lab, output } = await follow(readme, installations['its own instructions']);
  expect(output.get('paddock exec w1 -- cat /etc/cluster.conf')).toBe('workers=10.10.10.11 10.10.10.12');
  expect(output.get('paddock --lab copy exec meta -- ping -c 1 w2')).toContain('from w2 (10.10.10.12)');
  expect(output.get('paddock exec meta -- ping -c 1 -W 2 w1')).toContain('100% packet loss');
  expect(output.get('paddock exec meta -- ping -c 1 w1')).toContain('from w1 (10.10.10.11)');
  expect(lab.vms()).toEqual([]);
});

test("the README's commands run the playbook of an existing inventory", { tags: ['root'] }, async () => {
  const project = `cd ~/project && mkdir -p inventories/production
    printf '[web]\\nweb1.example.com ansible_host=203.0.113.5 tier=front\\n' >inventories/production/hosts
    echo '[{ hosts: web, gather_facts: false, tasks: [{ raw: "echo {{ tier }} >played" }] }]' >site.yml
    paddock image pull u24`;
  const check = { language: 'sh', text: 'paddock exec web -- cat played' };
  const install = `${installations['its own instructions']}\n${project}`;
  const { output } = await follow([conversion, check], install, { isolateNetwork: true });
  expect(output.get(check.text)).toMatch(/front$/u);
});

test('an ordinary user can install from a Git URL', { tags: ['root'] }, async () => {
  const { output } = await follow(
    [{ language: 'sh', text: 'paddock init\npaddock plan --json' }],
    installations['a Git URL'],
  );
  expect(JSON.parse(output.get('paddock plan --json')).nodes).toMatchObject([{ outcome: 'create' }]);
});

test('the commands in the getting-started page work', { tags: ['root'] }, async () => {
  const { lab, output } = await follow(codeBlocks('docs/getting-started.md'), installations['the tarball']);
  expect(output.get('paddock exec meta -- cat /etc/greeting')).toBe('Hello from meta');
  expect(output.get('paddock exec db -- cat /etc/greeting')).toBe('Welcome to db');
  expect(output.get('paddock exec db -- sudo ls /data')).toContain('note.txt');
  expect(output.get('paddock exec db -- sudo ls /data/note.txt')).toBe('/data/note.txt');
  expect(output.get('paddock exec db -- df -h /data')).toMatch(/(1\.9|2\.0)G/u);
  expect(output.get('paddock exec db -- sudo cat /data/note.txt')).toBe('hello from the host');
  expect(output.get('paddock disk list')).toContain('/data');
  expect(lab.vms()).toEqual([]);
});

function codeBlocks(page) {
  const matches = readFileSync(join(checkout, page), 'utf8').matchAll(/^```(sh|yaml)\n(.*?)^```$/gmsu);
  return [...matches].map(([, language, text]) => ({ language, text }));
}

/**
 * Installs Paddock with a shell command. Then saves each YAML block as the manifest and runs each shell line, which must
 * succeed unless its comment says that it fails. Returns stdout by command. `isolateNetwork` applies after the installation.
 */
async function follow(blocks, install, { isolateNetwork = false } = {}) {
  const mirror = await startMirror();
  onTestFinished(() => mirror.close());
  await mirror.publish('u24', { file: miniImageFile() });
  const lab = openLab({ manifest: '', ordinaryUser: true, isolateNetwork });
  onTestFinished(() => lab.close());
  const cwd = join(lab.folder, 'project');
  mkdirSync(cwd);
  cpSync(source, join(lab.folder, 'source'), { recursive: true, verbatimSymlinks: true });
  await execa`chown -R ${lab.uid} ${lab.folder}`;
  const env = {
    ...lab.env,
    PATH: `${lab.folder}/prefix/bin:${lab.env.PATH}`,
    PADDOCK_HOME: undefined,
    PADDOCK_CACHE: undefined,
    PADDOCK_MIRROR: mirror.url,
    NODE_EXTRA_CA_CERTS: process.env['NODE_EXTRA_CA_CERTS'],
    npm_config_prefix: join(lab.folder, 'prefix'),
    npm_config_registry: (await execa`npm config get registry`).stdout,
  };
  const shell = ([enter, ...prefix], line, reject = true) =>
    execa(enter, [...prefix, 'sh', '-ec', line], { cwd, env, extendEnv: false, stdin: 'ignore', timeout, reject });
  await shell(lab.enterHost, install);
  const output = new Map();
  for (const { language, text } of blocks) {
    if (language === 'yaml') {
      writeFileSync(join(cwd, 'paddock.yml'), text);
      chownSync(join(cwd, 'paddock.yml'), lab.uid, lab.uid);
      continue;
    }
    for (const line of text.trim().split('\n')) {
      const fails = line.endsWith('# fails');
      const { stdout, exitCode } = await shell([...lab.enterNetwork, ...lab.enterHost], line, !fails);
      expect(exitCode, line).toBe(fails ? 1 : 0);
      output.set(line.replace(/\s+# .*/u, ''), stdout);
    }
  }
  return { lab, output };
}

function miniImageFile() {
  const images = join(prepareMiniImage(), 'images');
  const { digest } = JSON.parse(readFileSync(join(images, 'local-mini.amd64.json'), 'utf8'));
  return join(images, `${digest.replace(':', '-')}.qcow2`);
}
