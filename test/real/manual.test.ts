// Follows the README and the getting-started page as a reader would, with the mini image published as u24.
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { startMirror } from '../fakes/image-mirror.ts';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { checkout } from '../lab/checkout.ts';
import { prepareMiniImage } from '../lab/mini-image.ts';
import { openLab } from '../lab/open-lab.ts';

const timeout = 5 * 60_000;
const source = temporaryDirectory('paddock-source-');
const prefix = temporaryDirectory('paddock-prefix-');
const [installation, ...readme] = codeBlocks('README.md');

// The README's first block installs the command that all other blocks use.
beforeAll(async () => {
  const { stdout } = await execa({ cwd: checkout })`git ls-files -z --cached --others --exclude-standard`;
  for (const file of stdout.split('\0').filter((file) => file !== '' && existsSync(join(checkout, file))))
    cpSync(join(checkout, file), join(source, file), { verbatimSymlinks: true });
  const env = { npm_config_prefix: prefix, npm_config_prefer_offline: 'true', npm_config_audit: 'false' };
  await execa('sh', ['-ec', installation.text], { cwd: source, env, timeout });
  expect(existsSync(join(prefix, 'bin', 'paddock'))).toBe(true);
});

test('the commands in the README work', async () => {
  const { lab, output } = await follow(readme);
  expect(output.get('paddock exec meta -- uname -a')).toMatch(/^Linux meta /u);
  expect(output.get('paddock exec meta -- ping -c 1 db')).toContain('from db (10.10.10.11)');
  expect(lab.state().retained).toHaveLength(1);
  expect(lab.vms()).toEqual([]);
});

test('the commands in the getting-started page work', async () => {
  const { lab, output } = await follow(codeBlocks('docs/getting-started.md'));
  expect(output.get('paddock exec db -- df -h /data')).toMatch(/(1\.9|2\.0)G/u);
  expect(output.get('paddock exec db -- sudo cat /data/note.txt')).toBe('hello from the host');
  expect(output.get('paddock disk list')).toContain('/data');
  expect(lab.vms()).toEqual([]);
});

function codeBlocks(page) {
  const matches = readFileSync(join(checkout, page), 'utf8').matchAll(/^```(sh|yaml)\n(.*?)^```$/gmsu);
  return [...matches].map(([, language, text]) => ({ language, text }));
}

/** Saves each YAML block as the manifest and runs each shell line, which must succeed. Returns stdout by command. */
async function follow(blocks) {
  const mirror = await startMirror();
  onTestFinished(() => mirror.close());
  await mirror.publish('u24', { file: miniImageFile() });
  const lab = openLab({ manifest: '', cache: temporaryDirectory('paddock-cache-') });
  onTestFinished(() => lab.close());
  const cwd = join(lab.folder, 'project');
  mkdirSync(cwd);
  const env = { ...lab.env, PATH: `${join(prefix, 'bin')}:${lab.env.PATH}`, PADDOCK_MIRROR: mirror.url };
  const output = new Map();
  for (const { language, text } of blocks) {
    if (language === 'yaml') {
      writeFileSync(join(cwd, 'paddock.yml'), text);
      continue;
    }
    for (const line of text.trim().split('\n')) {
      const { stdout } = await execa('sh', ['-ec', line], { cwd, env, extendEnv: false, stdin: 'ignore', timeout });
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
