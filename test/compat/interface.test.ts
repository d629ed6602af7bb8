import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { expectBaseline } from './baseline.ts';
import { flatten, keysOf, observeCommands, valuesOf } from './json-lines.ts';
import { openCompatLab, packageRoot, runCompat } from './released.ts';

const { lab, run, json, close } = await openCompatLab();
afterAll(close);

test('released commands and flags exist', async () => {
  expectBaseline('flags.txt', await flagsOf([]));
});

test('released reason codes keep their class and exit code', () => {
  // Another test keeps the files in schemas/ equal to the source.
  const table = readFileSync(join(packageRoot, 'schemas', 'reasons.md'), 'utf8');
  const rows = [...table.matchAll(/^\| `(\w+)` \| (\w+) \| (\d+) \|/gmu)];
  expectBaseline(
    'reasons.txt',
    rows.map((row) => row.slice(1).join(' ')),
  );
});

test('the published output schemas keep their keys, types and codes', () => {
  const names = ['changes', 'destruction', 'disk-export', 'disk-list', 'plan', 'recover', 'validate'];
  const lines = names.flatMap((name) => {
    const schema: unknown = JSON.parse(readFileSync(join(packageRoot, 'schemas', `${name}.schema.json`), 'utf8'));
    return flatten(schema).flatMap(([path, value]) => {
      const key = [name, ...(path.match(/(?<=\.properties\.)\w+/gu) ?? [])].join('.');
      const keyword = /\.((?:items\.)?(?:type|const|enum|required))(?:\[\])?$/u.exec(path)?.[1];
      return keyword === undefined || typeof value === 'object' ? [key] : [key, `${key}: ${keyword} ${value}`];
    });
  });
  expectBaseline('schema-keys.txt', lines);
});

test('released manifest variables exist', async () => {
  expectBaseline('variables.txt', valuesOf(await json('explain'), /^\.variables/u));
});

test('init keeps its templates and their sizes', async () => {
  const lines: string[] = [];
  for (const template of ['single', 'meta', 'dual', 'trio', 'full', 'web']) {
    await json('init', template, '--image', 'u24', '-f', `${template}.yml`);
    const values = valuesOf(await json('validate', '-f', `${template}.yml`), /^\.(envelope|nodes)/u);
    lines.push(...values.map((line) => `${template}: ${line}`));
  }
  expectBaseline('templates.txt', lines);
});

test('init dev keeps its manifest', async () => {
  const cwd = join(lab.folder, 'shop');
  mkdirSync(join(cwd, '.git'), { recursive: true });
  const { exit, stdout } = await runCompat(lab, ['init', 'dev', '--image', 'u24', '--json'], { cwd });
  expect(exit, stdout).toBe(0);
  const manifest = join(cwd, 'paddock.yml');
  const resolved = JSON.parse(JSON.stringify(await json('validate', '-f', manifest)).replaceAll(cwd, 'CHECKOUT'));
  const values = [
    ...valuesOf(parse(readFileSync(manifest, 'utf8')), /./u),
    ...valuesOf(resolved, /^\.(envelope|nodes)/u),
    `data disks = ${resolved.nodes[0].disks.length}`,
  ];
  // In 0.10, these depended on the host.
  const dependsOnHost = /\.(vm_cpu|vm_mem|node_admin_username|cpus|memoryBytes|user) = /u;
  expectBaseline('init-dev.txt', [
    ...keysOf(JSON.parse(stdout)).map((key) => `init: ${key}`),
    ...values.filter((line) => !dependsOnHost.test(line)),
  ]);
});

test('PADDOCK_MIRROR keeps the layout of a mirror', async () => {
  const requests: string[] = [];
  const mirror = createServer(({ method, url }, response) => {
    requests.push(`${method} ${url}`);
    response.writeHead(404).end();
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void mirror.close());
  await once(mirror, 'listening');
  const env = { PADDOCK_MIRROR: `http://127.0.0.1:${(mirror.address() as AddressInfo).port}/mirror` };
  await lab.run(['image', 'import', 'https://images.invalid/a/b.qcow2', '--sha256', '0'.repeat(64)], { env });
  expectBaseline('mirror.txt', requests);
});

test('commands keep their exit codes and JSON keys through a life cycle', async () => {
  const { lines, observe } = observeCommands(run);
  writeFileSync(join(lab.folder, 'invalid.yml'), 'all: { hosts: { 10.10.10.10: { vm_cpu: many } } }\n');
  await observe('usage', ['no-such-command', 'up --no-such-flag', 'validate -f invalid.yml', 'plan -f absent.yml']);
  await observe('no lab', ['version', 'init -f new.yml', 'explain vm_cpu', 'explain plan_changed']);
  await observe('no lab', ['image import empty.raw --name other', 'image list', 'validate', 'plan', 'status', 'up']);
  await observe('running', ['status', 'hosts', 'ssh-config', 'logs meta', 'history', 'recover', 'disk list']);
  const operation = /[0-9a-f]{8}(?=-)/u.exec(JSON.stringify(await json('history')))?.[0] ?? '';
  lines.push(...keysOf(await json('history', 'show', operation)).map((key) => `history show: ${key}`));
  // The exit code of doctor depends on the host.
  lines.push(
    ...keysOf(JSON.parse((await run('doctor', '--json')).stdout)).map((key) => `doctor: ${key.split(' ')[0] ?? ''}`),
  );
  await observe('running', ['stop absent', 'destroy', 'restart db', 'reload db', 'recreate db --yes', 'stop']);
  writeFileSync(lab.manifest, readFileSync(lab.manifest, 'utf8').replace('vm_cpu: 1', 'vm_cpu: 2'));
  await observe('drift', [
    'plan',
    'plan --exit-code',
    'status --check',
    'up',
    'resize --all',
    'start meta',
    'destroy db --dry-run',
    'destroy db --yes',
  ]);
  await observe('retained disk', ['status', 'disk delete db /data --yes', 'purge --yes']);
  expectBaseline('json-keys.txt', lines);
});

/** Lists a command, its flags and those of its subcommands, as the help shows them. */
async function flagsOf(command: string[]): Promise<string[]> {
  // After the name of an Ansible command, --help is Ansible's.
  const args = command[0]?.startsWith('ansible') ? ['help', ...command] : [...command, '--help'];
  const { exit, stdout } = await runCompat(lab, args);
  const name = ['paddock', ...command].join(' ');
  expect(exit, name).toBe(0);
  const lines = [name];
  for (const [, short, long = '', value] of stdout.matchAll(/^ {2}(?:(-\w), )?(--[\w-]+)( [<[])?/gmu)) {
    lines.push(`${name} ${long}${value === undefined ? '' : ' VALUE'}`);
    if (short !== undefined) lines.push(`${name} ${short} = ${long}`);
  }
  const subcommands = /^Commands:\n(.+\n)+/mu.exec(stdout)?.[0].match(/(?<=^ {2})[a-z-]+/gmu) ?? [];
  for (const subcommand of subcommands) {
    if (subcommand !== 'help') lines.push(...(await flagsOf([...command, subcommand])));
  }
  return lines;
}
