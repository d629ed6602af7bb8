// Follows a page of the manual as a reader would: as an ordinary user, in a shell, with the default directories. Needs root.
import { chownSync, cpSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished } from 'vitest';
import { startMirror } from '../../fakes/image-mirror.ts';
import { checkout } from '../checkout.ts';
import { imageCache } from '../images/mini-image.ts';
import { openLab } from '../open-lab.ts';

interface CodeBlock {
  readonly language: string;
  readonly text: string;
}

interface ReaderOptions {
  /** The name of the working directory. */
  readonly project?: string;
  /** The built images that a local mirror publishes, by the name that the page uses. */
  readonly images?: Readonly<Record<string, string>>;
  /** Directories to copy, by their name in the home directory. Commands run in `project`. */
  readonly directories?: Readonly<Record<string, string>>;
  /** A shell command that installs Paddock with npm into `~/.local`. Without it, `paddock` is the built checkout. */
  readonly install?: string;
  /** Runs the page in a network namespace. The images are pulled first, because the mirror is outside it. */
  readonly isolateNetwork?: boolean;
}

const commandTimeoutMs = 30 * 60_000;

/** By default, returns the blocks that `follow` understands. A `shell` block holds commands that it must not run. */
export function codeBlocks(page: string, languages = ['sh', 'console', 'yaml']): CodeBlock[] {
  const matches = readFileSync(join(checkout, page), 'utf8').matchAll(/^```(\w*)\n(.*?)^```$/gmsu);
  const blocks = [...matches].map(([, language = '', text = '']) => ({ language, text }));
  return blocks.filter(({ language }) => languages.includes(language));
}

/** Prepares a home directory with `paddock` on the PATH, which lasts until the end of the test. */
export async function openReader({
  images = {},
  directories = {},
  install,
  isolateNetwork = false,
  project = 'project',
}: ReaderOptions) {
  const mirror = await startMirror();
  onTestFinished(() => mirror.close());
  const lab = openLab({ manifest: '', ordinaryUser: true, isolateNetwork });
  onTestFinished(() => lab.close());
  // A manifest in the home directory would make it the project of every directory.
  rmSync(lab.manifest);
  const cwd = join(lab.folder, project);
  const bin = join(lab.folder, '.local', 'bin');
  for (const directory of [cwd, bin]) mkdirSync(directory, { recursive: true });
  for (const [name, source] of Object.entries(directories)) {
    cpSync(source, join(lab.folder, name), { recursive: true, verbatimSymlinks: true });
  }
  await execa`chown -R ${lab.uid}:${lab.gid} ${lab.folder}`;
  const env = {
    ...lab.env,
    PATH: `${bin}:${lab.env['PATH']}`,
    PADDOCK_HOME: undefined,
    PADDOCK_CACHE: undefined,
    PADDOCK_MIRROR: mirror.url,
  };
  const shell = execa({ cwd, env, extendEnv: false, stdin: 'ignore', all: true, timeout: commandTimeoutMs });

  if (install === undefined) {
    for (const program of ['paddock', 'git-remote-paddock']) {
      symlinkSync(join(lab.folder, '.host', 'dist', `${program}.cjs`), join(bin, program));
    }
  } else {
    await shell({ env: await npmEnvironment() })`${lab.enterHost} sh -ec ${install}`;
  }
  for (const [name, image] of Object.entries(images)) {
    await mirror.publish(name, { file: imageFile(image) });
    if (isolateNetwork) await shell`${lab.enterHost} paddock image pull ${name}`;
  }

  const transcript: string[] = [];

  /** Runs a line, which must succeed unless its comment says that it fails. */
  async function run(line: string) {
    const result = await shell({ reject: false, env })`${lab.enterNetwork} ${lab.enterHost} sh -ec ${line}`;
    const fails = /# fails(?: with status (\d+))?$/u.exec(line);
    expect(result.exitCode, `${line}\n${result.all}`).toBe(fails === null ? 0 : Number(fails[1] ?? 1));
    transcript.push(result.all);
    return result;
  }

  /**
   * Saves each `yaml` block as the manifest, and runs the commands of the other blocks. A command of a `console` block must
   * print the lines below it. Returns the last stdout of each command.
   */
  async function follow(blocks: readonly CodeBlock[]) {
    const output = new Map<string, string>();
    for (const block of blocks) {
      if (block.language === 'yaml') {
        writeFileSync(join(cwd, 'paddock.yml'), block.text);
        chownSync(join(cwd, 'paddock.yml'), lab.uid, lab.gid);
        continue;
      }
      for (const [line = '', ...quoted] of commandsIn(block)) {
        const { stdout, all } = await run(line);
        for (const quote of quoted) expect.soft(normalize(all), line).toMatch(quotePattern(quote));
        output.set(line.replace(/\s+# .*/u, ''), stdout);
      }
    }
    return output;
  }

  return { lab, cwd, env, run, follow, transcript };
}

/** Each entry is a command, followed by its quoted output. */
function commandsIn({ language, text }: CodeBlock): string[][] {
  const commands = text.split(language === 'console' ? /^\$ /mu : '\n').filter(Boolean);
  return commands.map((command) => command.split('\n').filter(Boolean));
}

/** A quoted line matches a whole line of the output, and `...` stands for any text in it. */
function quotePattern(quote: string): RegExp {
  const parts = normalize(quote).split('...');
  return new RegExp(`^${parts.map((part) => part.replaceAll(/[$()*+.?[\\\]^{|}]/gu, '\\$&')).join('.*')}$`, 'mu');
}

/** Removes the padding, including Ansible's asterisks, and the times and counts of the network log. */
function normalize(text: string): string {
  return text
    .replaceAll(/^\d{4}-\S+Z|\(\d+ times?\)$| \*+$/gmu, '')
    .replaceAll(/ +/gu, ' ')
    .replaceAll(/^ | $/gmu, '');
}

async function npmEnvironment() {
  return {
    NODE_EXTRA_CA_CERTS: process.env['NODE_EXTRA_CA_CERTS'],
    npm_config_registry: (await execa`npm config get registry`).stdout,
  };
}

function imageFile(alias: string): string {
  const images = join(imageCache, 'images');
  const { digest } = JSON.parse(readFileSync(join(images, `${alias}.amd64.json`), 'utf8')) as { digest: string };
  return join(images, `${digest.replace(':', '-')}.qcow2`);
}
