// Each command runs in a new network namespace, which has only the routes of its case.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { buildCommand } from '../../lab/build-command.ts';
import { program } from '../../lab/checkout.ts';
import { sampleRows } from '../../setup/tiers.ts';

function run(setUp: string, line: string, cwd: string) {
  const script = `PATH=$PATH:/usr/sbin:/sbin; ip link set lo up; ${setUp}; exec "$@" --json`;
  const argv = ['--map-root-user', '--net', 'sh', '-ec', script, 'sh', process.execPath, program, ...line.split(' ')];
  const env = { PATH: process.env['PATH'], HOME: cwd, PADDOCK_HOME: join(cwd, 'home') };
  return JSON.parse(execFileSync('unshare', argv, { cwd, env, encoding: 'utf8' }));
}

const route = (destination: string) => `ip route add ${destination} dev lo`;
const hostLink =
  'ip link add pdh0a0a0a type veth; ip link set pdh0a0a0a up; ip address add 10.10.10.1/24 dev pdh0a0a0a';

describe('the routes of the host', { tags: ['network-namespace'] }, () => {
  beforeAll(() => buildCommand());

  test.each(
    sampleRows(2, [
      [`${route('default')}; ${route('0.0.0.0/1')}; ${route('10.10.11.0/24')}`, '', '10.10.10.10'],
      [hostLink, '', '10.10.10.10'],
      [route('10.10.10.0/24'), '', '10.210.10.10'],
      [`${route('10.0.0.0/8')} table 52`, '', '172.30.30.10'],
      [route('10.10.10.0/24'), ' --cidr 10.10.10.0/24', '10.10.10.10'],
    ]),
  )('after "%s", init%s chooses %s', (setUp, options, address) => {
    const project = temporaryDirectory('paddock-routes-');
    run(setUp, `init single --image local-mini${options}`, project);
    expect(readFileSync(join(project, 'paddock.yml'), 'utf8')).toContain(`${address}:`);
  });

  test.each(
    sampleRows(2, [
      [route('10.10.10.50'), '', ['10.10.10.0/24']],
      [route('10.0.0.0/8'), '', ['10.10.10.0/24', '10.0.2.0/24']],
      [route('192.168.1.0/24'), 'vm_nics: [{ network: dmz, address: 192.168.1.70/26 }]', ['192.168.1.64/26']],
      [route('10.10.10.0/24'), 'vm_internet: false', []],
    ]),
  )('after "%s", the plan of a node with %j names %j', (setUp, vars, subnets) => {
    const project = temporaryDirectory('paddock-routes-');
    writeFileSync(join(project, 'paddock.yml'), `all: { hosts: { 10.10.10.10: { nodename: web, ${vars} } } }`);
    const hidden = run(setUp, 'plan', project).warningDetails?.filter(({ reason }) => reason === 'lan_hidden') ?? [];
    expect(hidden.map(({ message }) => /servers in (\S+)\. /u.exec(message)[1])).toEqual(subnets);
  });
});
