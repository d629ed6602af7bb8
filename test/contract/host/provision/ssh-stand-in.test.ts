// The real ssh resolves the options that ansible/ssh.sh passes on. With -G, it connects nowhere.
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { renderHostRoutes } from '../../../../src/core/ansible/playbook-routes.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { checkout } from '../../../lab/checkout.ts';

const work = temporaryDirectory('paddock-routes-');
const ssh = join(work, 'transport', 'ssh');
const route =
  "paddock_options='-F none' paddock_port=22 paddock_address=10.10.10.10 paddock_user=dba paddock_socket=own";
mkdirSync(join(work, 'transport'));
symlinkSync(join(checkout, 'ansible/ssh.sh'), ssh);
writeFileSync(join(work, 'inventory-names'), '');
writeFileSync(join(work, 'path'), `${process.env.PATH}\n`);
writeFileSync(join(work, 'routes.sh'), `find_route() { ${route}; }\n`);

test.each([
  ['-o ControlPath=/sockets/own', '/sockets/own'],
  ['-o ControlPath=/sockets/production', undefined],
  ['-o controlpath=/sockets/production', undefined],
  ['-S /sockets/production', undefined],
])('with %s, a connection shares no socket but that of its node', (options, socket) => {
  const settings = execFileSync('sh', [ssh, '-GT', ...options.split(' '), 'web'], { encoding: 'utf8' });
  expect(settings).toContain('hostname 10.10.10.10\n');
  expect(/^controlpath (.*)/mu.exec(settings)?.[1]).toBe(socket);
});

test.each([
  ['-C', 15],
  ['-oServerAliveInterval=5', 5],
])('with %s, a connection checks its node every %i seconds', (option, seconds) => {
  const settings = execFileSync('sh', [ssh, '-GT', option, 'web'], { encoding: 'utf8' });
  expect(settings).toContain(`serveraliveinterval ${seconds}\n`);
});

test.each([false, true])('only a node that answers shares its connection (silent: %s)', (isSilent) => {
  const host = { hostKey: 'web', address: '10.10.10.10', connection: { uuid: 'own', user: 'dba', port: 22 }, isSilent };
  writeFileSync(join(work, 'routes.sh'), renderHostRoutes([host], { loginKey: '/key', knownHosts: '/hosts' }));
  const settings = execFileSync('sh', [ssh, '-GT', '-o', 'ControlPath=/own-%r', 'web'], { encoding: 'utf8' });
  expect(settings.includes('controlpath /own-dba')).toBe(!isSilent);
});

test('no connection is made before the plugin has listed the real servers', () => {
  rmSync(join(work, 'inventory-names'));
  expect(() => execFileSync('sh', [ssh, '-GT', 'web'], { stdio: 'pipe' })).toThrow('refused to connect');
});
