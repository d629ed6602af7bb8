// The `hosts` of a step select the same nodes as the `hosts` of a play in real Ansible.
import { execFileSync } from 'node:child_process';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { resolved } from '../../../unit/engine/lab.ts';
import { directoryWith } from './read-directory.ts';

const term = fc
  .tuple(fc.constantFrom('', '', '!', '&'), fc.constantFrom('all', 'web', 'db', 'empty', 'n1', 'n4'))
  .map((parts) => parts.join(''));
const text = fc
  .tuple(fc.array(term, { minLength: 1, maxLength: 4 }), fc.constantFrom(':', ',', ', '))
  .map(([terms, separator]) => terms.join(separator));
const pattern = fc.oneof(text, fc.array(text, { minLength: 1, maxLength: 2 }));
const group = (...names: string[]) => ({ hosts: Object.fromEntries(names.map((name) => [name, {}])) });

test('random patterns select the nodes that Ansible lists', () => {
  const patterns = fc.sample(pattern, 200);
  const manifest = JSON.stringify({
    all: {
      vars: { vm_provision: patterns.map((hosts, index) => ({ name: `s${index}`, run: 'true', hosts })) },
      hosts: Object.fromEntries([1, 2, 3, 4].map((n) => [`n${n}`, { ansible_host: `10.10.10.1${n}` }])),
      children: { web: group('n1', 'n2'), db: group('n2', 'n3'), empty: group() },
    },
  });
  const cwd = directoryWith({ 'lab.yml': manifest, 'site.yml': JSON.stringify(patterns.map((hosts) => ({ hosts }))) });
  const output = execFileSync('ansible-playbook', ['--list-hosts', '-i', 'lab.yml', 'site.yml'], {
    cwd,
    env: { PATH: process.env.PATH, HOME: cwd, LC_ALL: 'C.UTF-8' },
    stdio: ['ignore', 'pipe', 'pipe'],
    encoding: 'utf8',
  });
  const plays = output.split(/^ {2}play #/mu).slice(1);
  const listed = plays.map((play) => (play.match(/(?<=^ {6})n\d$/gmu) ?? []).sort());
  const selected = resolved(manifest).steps.map(({ nodes }) => nodes);
  expect(selected.map((nodes, index) => [patterns[index], nodes])).toEqual(
    listed.map((nodes, index) => [patterns[index], nodes]),
  );
});
