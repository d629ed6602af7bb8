// A plain file stands in for the control socket, and a local shell for the guest.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { queryPooled, runScriptPooled } from '../../../../src/host/ssh/connections.ts';
import { fixtureTarget, openScriptFixture } from '../../guest-scripts/script-fixture.ts';

const { signal } = new AbortController();

function openPool(onReuse) {
  const fixture = openScriptFixture();
  fixture.program(
    'ssh',
    `for word; do
  case $word in
    -O) exit ;;
    ControlPath=\\"*) eval "socket=\${word#*=}" ;;
    ControlMaster=yes) touch "$socket" ;;
    ProxyCommand=false) is_reused=yes; ${onReuse} ;;
  esac
done
[ -n "$is_reused" ] || echo login >>logins
exec sh -c "$word"`,
  );
  const deps = { ...fixture.world, socketPrefix: () => join(fixture.folder, 'vm') };
  return {
    fixture,
    deps,
    query: (script) => queryPooled(deps, fixtureTarget, { script, signal }),
    countLogins: () => readFileSync(join(fixture.folder, 'logins'), 'utf8').split('\n').length - 1,
  };
}

test.each([
  ['keeps the connection of a guest that answers slowly', ':', 'sleep 3.5', 1],
  ['replaces a silent connection', 'exec sleep 600', ':', 2],
])('a probe %s', async (_name, onReuse, work, logins) => {
  const { query, countLogins } = openPool(onReuse);
  await query(':');
  expect(await query(`${work}; echo done`)).toMatchObject({ value: { stdout: 'done\n' } });
  expect(countLogins()).toBe(logins);
});

test.each([
  ['uses an idle connection', ':', 1],
  ['logs in if the idle connection is dead', 'exit 255', 2],
])('a built-in script %s', async (_name, onReuse, logins) => {
  const { fixture, deps, query, countLogins } = openPool(onReuse);
  await query(':');
  fixture.script('echo result');
  const run = { script: 'report', arguments: [], timeoutMs: 20_000, signal };
  expect(await runScriptPooled(deps, fixtureTarget, run)).toMatchObject({ value: { stdout: 'result\n' } });
  expect(countLogins()).toBe(logins);
});
