import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { convert } from './convert.ts';

/** A JSON string is also a Ruby string, except for interpolation. */
const shell = (text: string) => `config.vm.provision "shell", inline: ${JSON.stringify(text).replaceAll('#', '\\#')}`;
const inline = (...texts: readonly string[]) => convert(texts.map(shell).join('\n'));
const bash = (text: string, env = {}) =>
  execFileSync('bash', ['--norc', '-c', text], { env: { PATH: process.env.PATH, ...env }, encoding: 'utf8' });

test('a final reboot becomes an option of the step', async () => {
  const cases = [
    ['reboot', 'true'],
    ['sudo /sbin/shutdown -r now\n', 'true'],
    ['upgrade && systemctl reboot', 'upgrade'],
    ['upgrade "all"\nsudo reboot # new kernel\n', '#!/bin/bash\nupgrade "all"\ntrue # new kernel\n'],
  ] as const;
  const { steps, differences } = await inline(...cases.map(([text]) => text));
  expect([steps, differences]).toMatchObject([cases.map(([, run]) => ({ run, reboot: true })), []]);
});

test('any other reboot stays, and is reported', async () => {
  const texts = [
    'reboot\necho done',
    'check || reboot',
    'check ||\n  reboot',
    'if check; then\n  reboot\nfi',
    'check && exit 0\nreboot',
    'nohup sh -c "sleep 1; reboot" &',
    'shutdown -r +5',
  ];
  const { steps, differences } = await inline(...texts);
  expect(differences).toEqual(texts.map((_, index) => `reboot:${index + 3}`));
  expect(steps.filter(({ reboot }) => reboot)).toEqual([]);
});

test('the word reboot is not a reboot', async () => {
  const { steps, differences } = await inline(
    'echo "done; reboot"',
    'echo please reboot',
    '"$tool" reboot',
    'echo \\\n  done # reboot',
    'cat >job <<E\nreboot\nE\n',
    'reboot-check; reboot=1',
  );
  expect([steps.filter(({ reboot }) => reboot), differences]).toEqual([[], []]);
});

test.each([
  ['path: "a.sh"', { 'a.sh': 'upgrade\nreboot\n' }, ['reboot:2']],
  ['inline: "sh /vagrant/a.sh"', { 'a.sh': 'sudo reboot' }, ['reboot:1']],
  ['path: "a.sh"', { 'a.sh': 'one\ntwo\r\nthree\r\n' }, ['line endings:2']],
  ['path: "a.sh"', { 'a.sh': 'one\r\ntwo\nthree\r\n' }, []],
  ['path: "a.sh", binary: true', { 'a.sh': 'one\ntwo\r\n' }, []],
  ['path: "a.sh", upload_path: "/opt/a.sh"', { 'a.sh': 'true' }, ['shell upload_path:3']],
  ['path: "a.ps1"', { 'a.ps1': 'Get-Date' }, ['shell a.ps1:3']],
  ['path: "a.ps1"', { 'a.ps1': '#!/usr/bin/pwsh\nGet-Date' }, []],
  ['inline: "login", env: { "PASS" => ENV["PASS"], "EMPTY" => "" }', {}, ['shell env PASS:3']],
])('a shell provisioner with %s and %j differs in %j', async (options, files, expected) => {
  expect((await convert(`config.vm.provision "shell", ${options}`, files)).differences).toEqual(expected);
});

test('an upload reports the links that leave its directory', async () => {
  const { differences } = await convert('config.vm.provision "file", source: "app", destination: "app"', {
    'shared/a': '',
    'app/lib/b': '',
    'app/conf': { link: '../shared' },
    'app/lib/inside': { link: '../lib/b' },
    'app/lib/system': { link: '/etc/passwd' },
  });
  expect(differences).toEqual(['app/conf:3', 'app/lib/system:3']);
});

test('a script with escape characters stays block text, and prints the same', async () => {
  const script = [
    'echo "\u001B[31mred\u001B[0m" # it\'s \u001B',
    "echo '\u001B[1m$bold' \u001Bc",
    'echo "$(echo \'\u001B[2m\')"',
    'cat <<E\n\u001B[3m "text"\nE\n  ',
  ].join('\n');
  const { steps, text } = await inline(script);
  expect(text).toContain('run: |');
  expect(bash(steps[0].run, steps[0].env)).toBe(bash(script));
});

test('an escape character stays where the shell expands no variable', async () => {
  const script = "cat <<'E'\n\u001B[3m\nE\n";
  const { steps } = await inline(script);
  expect(bash(steps[0].run, steps[0].env)).toBe(bash(script));
});

test('a step is named after its first comment, its script or its first command', async () => {
  const cases = [
    ['#!/bin/sh\n# shellcheck disable=SC2086\n## Install the web server ##\nx', 'install-web-server'],
    ['set -e\n# Wait for the database to accept connections from all nodes\nx', 'wait-for-database-to-accept'],
    ['# make -j4\nsudo bash /vagrant/setup.sh now', 'setup'],
    ['if [ -f x ]\nthen\n  exit 0\nfi\nfor i in 1 2; do mkdir data; done', 'mkdir-data'],
    ['cat <<E\n# not a comment\nE\n', 'cat'],
    ['while [ ! -f x ]; do :; done', 'shell'],
  ] as const;
  const { steps } = await inline(...cases.map(([text]) => text));
  expect(steps.map(({ name }) => name)).toEqual(cases.map(([, name]) => name));
});
