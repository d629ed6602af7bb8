import { copyFileSync, mkdirSync, readFileSync, readdirSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { expectBaseline } from './baseline.ts';
import { observeCommands, valuesOf } from './json-lines.ts';
import { expectReleasedBy, fixtures, openCompatLab, runCompat } from './released.ts';

const { lab, close } = await openCompatLab();
afterAll(close);

/** The commands that register a lab, and their directories. `web` ends up with two labs, and selects `test`. */
const registrations = [
  ['api', 'init --image u24 --lab api'],
  ['web', 'init --image u24 --lab web'],
  ['web', 'init --image u24 --lab test -f test.yml'],
  ['web', 'attach test'],
] as const;

test('a released registry selects the same labs', async () => {
  for (const { version, text } of await fixtures('registry.json', recordRegistry)) {
    const { home, run, placeholders } = openUserHome();
    const files = placeholders.reduce((result, [name, value]) => result.replaceAll(name, value), text);
    for (const [path, content] of Object.entries(JSON.parse(files) as Record<string, string>)) {
      mkdirSync(dirname(join(home, path)), { recursive: true, mode: 0o700 });
      writeFileSync(join(home, path), content, { mode: 0o600 });
    }
    for (const project of ['api', 'web']) copyFileSync(lab.manifest, join(home, project, 'paddock.yml'));
    const lines: string[] = [];
    const observe = async (directory: string, command: string, env: Record<string, string> = {}) => {
      const document: unknown = JSON.parse((await run(directory, command, env)).stdout.replaceAll(home, '<home>'));
      const values = valuesOf(document, /\.(reason|home|project|selected|projectMissing)$/u);
      lines.push(...values.map((line) => `${[directory, ...Object.keys(env), command].join(' ')}: ${line}`));
    };
    for (const directory of ['api', 'web', 'web/src', '.']) await observe(directory, 'list');
    await observe('api', 'list --lab web');
    await observe('api', 'list', { PADDOCK_LAB: 'web' });
    await observe('api', 'list', { PADDOCK_LAB: 'test', PADDOCK_HOME: join(home, '.paddock-labs', 'test') });
    renameSync(join(home, 'api'), join(home, 'moved'));
    await observe('moved', 'list');
    await expectReleasedBy(version, 'registry.txt', lines);
  }
});

test('the commands that manage labs keep their exit codes and JSON keys', async () => {
  const { run } = openUserHome();
  const { lines, observe } = observeCommands((...args) => run('web', args.join(' ')));
  await observe('no lab', ['list', 'init --image u24 --lab web']);
  await observe('registered', ['list', 'plan', 'status --lab absent', 'attach web src', 'forget web']);
  expectBaseline('json-keys-labs.txt', lines);
});

/** A user's home directory with two projects. `placeholders` pairs a fixture's names with the values on this host. */
function openUserHome() {
  const home = temporaryDirectory('paddock-compat-');
  for (const directory of ['api', 'web/src']) mkdirSync(join(home, directory), { recursive: true });
  const identities = ['api', 'web'].map((project) => {
    const { ino, birthtimeNs } = statSync(join(home, project), { bigint: true });
    return [`<inode:birthtimeNs of ${project}>`, `${ino}:${birthtimeNs}`] as const;
  });
  const run = (directory: string, command: string, env: Record<string, string> = {}) =>
    runCompat(lab, [...command.split(' '), '--json'], {
      cwd: join(home, directory),
      env: { HOME: home, PADDOCK_HOME: undefined, ...env },
    });
  return { home, run, placeholders: [['<home>', home] as const, ...identities] };
}

async function recordRegistry(): Promise<string> {
  const { home, run, placeholders } = openUserHome();
  for (const [directory, command] of registrations) expect(await run(directory, command)).toMatchObject({ exit: 0 });
  const files = readdirSync(home, { recursive: true, encoding: 'utf8' })
    .filter((path) => statSync(join(home, path)).isFile() && !path.endsWith('.yml'))
    .map((path) => [path, readFileSync(join(home, path), 'utf8')]);
  const text = `${JSON.stringify(Object.fromEntries(files), null, 2)}\n`;
  return placeholders.reduce((result, [name, value]) => result.replaceAll(value, name), text);
}
