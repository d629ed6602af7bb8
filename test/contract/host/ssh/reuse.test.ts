// A plain file stands in for the control socket, and a local shell for the guest.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { queryPooled } from '../../../../src/host/ssh/connections.ts';
import { fixtureTarget, openScriptFixture } from '../../guest-scripts/script-fixture.ts';

test.each([
  ['keeps the connection of a guest that answers slowly', ':', 'sleep 3.5', 1],
  ['replaces a silent connection', 'exec sleep 600', ':', 2],
])('a probe %s', async (_name, onReuse, work, logins) => {
  const { folder, world, program, close } = openScriptFixture();
  onTestFinished(close);
  program(
    'ssh',
    `for word; do
  case $word in
    -O) exit ;;
    ControlPath=\\"*) eval "socket=\${word#*=}" ;;
    ControlMaster=yes) touch "$socket"; echo login >>logins ;;
    ProxyCommand=false) ${onReuse} ;;
  esac
done
exec sh -c "$word"`,
  );
  const deps = { ...world, socketPrefix: () => join(folder, 'vm') };
  const query = (script) => queryPooled(deps, fixtureTarget, { script, signal: new AbortController().signal });
  await query(':');
  expect(await query(`${work}; echo done`)).toMatchObject({ value: { stdout: 'done\n' } });
  expect(readFileSync(join(folder, 'logins'), 'utf8')).toBe('login\n'.repeat(logins));
});
