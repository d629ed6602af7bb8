// vm_packages in one mini guest, with stand-ins for apt and dnf. Each test continues from the last.
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { until } from '../../../lab/until.ts';

const manifest = (names: readonly string[]) => `all:
  vars:
    vm_packages: [${names.join(', ')}]
    vm_proxy: http://proxy.test:3128
    vm_provision: [{ name: mine, run: echo run >>/tmp/mine, rerun: changed }]
  hosts:
    10.10.10.10: { nodename: a, vm_image: local-mini, vm_cpu: 1, vm_mem: 256, vm_disk: 1, vm_disks: [] }
`;

/** Files in /fake are the state. Each call is logged without its options. */
const readWords = `cd /fake; words=
for word; do case $word in --simulate) cat removals 2>/dev/null; exit 0 ;; -* | *=*) ;; *) words="$words \${word%:native}" ;; esac; done
set -- $words; verb=$1; shift`;
const apt = {
  'apt-get': `${readWords}
[ ! -e locked ] || { echo 'E: Could not get lock /var/lib/apt/lists/lock. It is held by process 7' >&2; exit 100; }
echo apt-get $verb "$@" $http_proxy >>calls
[ $verb != update ] || [ ! -e offline ] || exit 100
for name; do case $name in no*) echo "E: Unable to locate package $name:native" >&2; exit 100 ;; esac; done
[ $# != 0 ] || [ $verb != install ] || rm damaged
if [ -e slow ] && [ $# != 0 ]; then touch damaged; echo unpacking; sleep 600; fi
for name; do touch has-$name; done`,
  dpkg: '[ "$1" != --audit ] || [ ! -e /fake/damaged ] || echo half installed',
  'dpkg-query': '[ -e "/fake/has-$4" ] && echo installed',
};
const dnf = {
  dnf: `${readWords}
echo dnf $verb "$@" >>calls
[ ! -e message ] || { cat message >&2; exit 1; }`,
  rpm: '[ -e "/fake/has-$4" ]',
};

let lab: Lab;
const inGuest = (script: string) => lab.guest('a', script, { sudo: true, trim: true });
const declare = (...names: string[]) => writeFileSync(lab.manifest, manifest(names));
const takeCalls = async () => (await inGuest('cat /fake/calls; : >/fake/calls')).split('\n');
const failedUp = () => lab.json('up', { exit: 1 });

async function addPrograms(programs: Record<string, string>) {
  for (const [name, text] of Object.entries(programs)) {
    const script = `mkdir -p /fake && rm -f /bin/${name} && cat >/usr/bin/${name} && chmod 755 /usr/bin/${name}`;
    await lab.guest('a', script, { sudo: true, stdin: `#!/bin/sh\n${text}\n` });
  }
}

beforeAll(() => {
  lab = openLab({ manifest: manifest(['git']) });
});
afterAll(() => lab.close());

test('a guest without a package manager runs no step until the list is empty', async () => {
  expect(await failedUp()).toMatchObject({ reason: 'package_manager_missing' });
  declare();
  await lab.check('up');
  await lab.check('plan --exit-code');
});

test('up installs an addition through the proxy, once the lock is free', async () => {
  await addPrograms(apt);
  // The shell of BusyBox would prefer its own dpkg and rpm to the stand-ins.
  await inGuest('ln -sf "$(which bash)" /bin/sh; touch /fake/locked');
  declare('git', 'g++');
  expect((await lab.run('plan --exit-code')).exit).not.toBe(0);
  expect((await lab.json('plan')).steps[1].nodes[0].packages).toEqual({ added: ['g++', 'git'], removed: [] });
  const up = lab.start('up');
  await until('the wait for the lock', () => up.stderr().includes('held by process 7'));
  await inGuest('rm /fake/locked');
  expect(await up.finished).toMatchObject({ exit: 0 });
  const proxy = 'http://proxy.test:3128';
  expect(await takeCalls()).toEqual([`apt-get update ${proxy}`, `apt-get install git g++ ${proxy}`]);
  await lab.check('plan --exit-code');
});

test('a removal uninstalls and downloads nothing', async () => {
  declare('git');
  expect(await lab.output('plan')).toContain('- a: g++ (removing a name uninstalls nothing)');
  await lab.check('up');
  expect(await takeCalls()).toEqual([expect.stringMatching(/^apt-get install git http/u)]);
});

test('a package that would replace a listed one is not installed', async () => {
  await inGuest('echo "Remv git [1]" >/fake/removals');
  declare('git', 'rival');
  const { exit, stderr } = await lab.run('up');
  expect([exit, await inGuest('rm /fake/removals; ls /fake')]).toEqual([1, expect.not.stringContaining('has-rival')]);
  expect(stderr).toContain('git conflicts with a new name');
  await takeCalls();
});

test('a name is unknown only if the lists could be read', async () => {
  declare('git', 'nosuch');
  const message = expect.stringMatching(/paddock\.yml:3:24: .* nosuch /u);
  expect(await failedUp()).toMatchObject({ reason: 'package_unknown', message });
  await inGuest('touch /fake/offline');
  expect(await failedUp()).toMatchObject({ reason: 'step_failed' });
  await inGuest('rm /fake/offline /fake/calls');
});

test('up repairs an installation that Ctrl-C has interrupted', async () => {
  await inGuest('touch /fake/slow');
  declare('git', 'make');
  const up = lab.start('up');
  await until('the installation', () => up.stderr().includes('unpacking'));
  up.child.kill('SIGINT');
  expect(await up.finished).toMatchObject({ exit: 130 });
  await inGuest('rm /fake/slow');
  await lab.check('up');
  expect(await inGuest('ls /fake')).toBe('calls\nhas-g++\nhas-git\nhas-make');
});

test('dnf gets only the missing names', async () => {
  await inGuest('rm /usr/bin/apt-get /fake/calls');
  await addPrograms(dnf);
  declare('git', 'jq', 'make', 'tree');
  await lab.check('up');
  expect(await takeCalls()).toEqual(['dnf install jq tree']);
});

test.each([
  ['Error: Unable to find a match: jq nosuch', 'package_unknown'],
  ['No match for argument: nosuch', 'package_unknown'],
  ['Ignoring repositories: extras\nError: Unable to find a match: nosuch', 'step_failed'],
])('dnf fails with %j', async (message, reason) => {
  await inGuest(`echo '${message}' >/fake/message`);
  declare('nosuch');
  expect(await failedUp()).toMatchObject({ reason });
});

test("none of this has repeated the user's step", async () => {
  expect(await inGuest('cat /tmp/mine')).toBe('run');
});
