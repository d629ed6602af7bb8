// The login shell of the simulated guest prints unfinished lines, also at its exit, and leaves the home directory.
import { randomUUID } from 'node:crypto';
import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { ok } from '../../../../src/core/errors/result.ts';
import { startupMarkerLine } from '../../../../src/core/guest/startup-files.ts';
import { dropUntil } from '../../../../src/host/ssh/markers.ts';
import { shellStep } from '../../../../src/core/provision/shell-commands.ts';
import { createGuest } from '../../../../src/host/ssh/guest.ts';
import { checkAndRunScript } from '../../../../src/host/ssh/readiness.ts';
import { createPrograms } from '../../../../src/host/system/exec.ts';
import { fixtureTarget as target, openScriptFixture, shippedScripts } from '../../guest-scripts/script-fixture.ts';

const { signal } = new AbortController();
let fixture;
let guest;
const at = (path) => join(fixture.folder, path);

beforeEach(() => {
  fixture = openScriptFixture();
  for (const path of ['home', 'elsewhere', 'var/cloud/data']) mkdirSync(at(path), { recursive: true });
  writeFileSync(at('var/cloud/data/instance-id'), `${target.uuid}\n`);
  for (const name of readdirSync(shippedScripts).filter((each) => /^(?:run-step|run-provision|copy-)/u.test(each)))
    cpSync(join(shippedScripts, name), at(`scripts/${name}`));
  fixture.program(
    'ssh',
    `for last; do :; done; export HOME=${at('home')}
    echo hello; printf again; printf warning >&2; trap 'echo bye' EXIT; cd ${at('elsewhere')}
    eval "$(printf %s "$last" | sed 's,/var/lib/,${at('var')}/,g')"`,
  );
  const real = createPrograms();
  const redirect = (request) => ({
    ...request,
    executable: ['tar', 'sh'].includes(request.executable) ? request.executable : at(`bin/${request.executable}`),
    env: { PATH: `${at('bin')}:${process.env['PATH']}` },
  });
  const programs = { run: (each) => real.run(redirect(each)), relay: (each) => real.relay(redirect(each)) };
  guest = createGuest({ ...fixture.world, programs });
});

const copy = (options) => guest.copy(target, { direction: 'to_node', progress: 'never', signal, ...options });

test('checks and scripts return only their own output', async () => {
  fixture.script('echo result');
  const work = { script: 'report', arguments: [], timeoutMs: 20_000, signal, input: async () => '' };
  const info = { instanceId: target.uuid, clockAheadSeconds: 0 };
  const scriptResult = ok({ exitStatus: 0, stdout: 'result\n' });
  expect(await guest.check(target)).toMatchObject(ok(info));
  expect(await guest.runScript(target, work)).toMatchObject(scriptResult);
  expect(await checkAndRunScript(fixture.world, target, { timeoutMs: 20_000, signal, work })).toMatchObject(
    ok({ info, scriptResult }),
  );
});

test.each([{}, { login: true }])('a step starts in the home directory: %j', async (options) => {
  writeFileSync(at('home/.bash_profile'), 'cd /\n');
  const { command } = shellStep({ kind: 'run', command: 'pwd' }, options);
  const work = { command, payload: Buffer.alloc(0), variables: {}, timeoutSeconds: 20, key: 'key', ...options };
  let output = '';
  const end = await guest.runStep(target, { id: randomUUID(), work, signal, onOutput: (text) => (output += text) });
  expect([end, output]).toEqual([ok({ kind: 'exit', status: 0 }), `${at('home')}\n`]);
});

test("scripts and internal queries start at home, and a user's command behaves as with ssh", async () => {
  const stdoutOf = async (method, request) => {
    let stdout = '';
    const onOutput = async ({ from, text }) => (stdout += from === 'stdout' ? text : '');
    await guest[method](target, { command: ['pwd'], stdin: 'none', signal, onOutput, ...request });
    return stdout;
  };
  expect(await stdoutOf('provision', { script: Buffer.from('pwd'), timeoutSeconds: 20 })).toBe(`${at('home')}\n`);
  expect(await stdoutOf('capture', { isInternal: true })).toBe(`${at('home')}\n`);
  expect(await stdoutOf('capture', {})).toBe(`hello\nagain${at('elsewhere')}\n`);
});

test('a directory is uploaded to the home directory', async () => {
  expect(await copy({ sources: [at('var/cloud')], destination: '~/x', recursive: true })).toEqual(ok(undefined));
  expect(readFileSync(at('home/x/data/instance-id'), 'utf8')).toBe(`${target.uuid}\n`);
});

test('scp gets absolute guest paths', async () => {
  fixture.program('scp', `printf '%s\\n' "$@" | sed -n 's/^127.0.0.1://p' >>${at('paths')}`);
  await copy({ sources: [at('bin/scp')], destination: '~/up' });
  await copy({ direction: 'from_node', sources: ['~/a', 'b/', '~', '~root', '/c'], destination: at('run') });
  expect(
    readFileSync(at('paths'), 'utf8')
      .replaceAll(at('home'), 'HOME')
      .replace(/\.paddock-\w+/u, 'STAGE'),
  ).toBe('HOME/STAGE/up\nHOME/a\nHOME/b/\nHOME/.\nHOME/~root\n/c\n');
});

test('the marker is found across chunks, and only once', () => {
  const chunks = 'hellopaddock: start\none\npaddock: start\n'.split('');
  const filter = dropUntil(startupMarkerLine);
  expect(chunks.map((chunk) => filter.push(Buffer.from(chunk))).join('')).toBe('one\npaddock: start\n');
});
