// The image local-debian, and what a resume does in a guest with systemd, Python and Perl.
/** @module-tag root */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openDebianLab } from '../../lab/images/debian-template.ts';
import type { Lab } from '../../lab/open-lab.ts';

let lab: Lab;
const inGuest = (script: string) => lab.guest('meta', script, { sudo: true });

beforeAll(async () => {
  lab = await openDebianLab({ checkUnits: true });
}, 30 * 60_000);
afterAll(() => lab.close());

test('is ready, with its root grown to the disk', async () => {
  expect(Number((await inGuest('df -BM --output=size / | tail -1')).replace('M', ''))).toBeGreaterThan(7500);
  expect((await inGuest('hostname; id -u dba')).split('\n')).toEqual(['meta', '88', '']);
});

test('gives cloud-init a valid configuration, which keeps the locale', async () => {
  const log = await inGuest('cat /var/log/cloud-init.log');
  expect(log).toContain('Skipping module named locale, disabled by config');
  expect(log).not.toContain('Invalid cloud-config');
});

test('has setfacl for become_user, and leaves gid 88 free', async () => {
  expect(await inGuest('command -v setfacl; getent group 88 || echo free')).toBe('/usr/bin/setfacl\nfree\n');
});

test('keeps file capabilities and ACLs, and lets the login user ping', async () => {
  const pinged = await lab.run(['exec', 'meta', '--', 'ping', '-c', '1', '127.0.0.1']);
  expect(pinged.exit, pinged.stderr).toBe(0);
  // Only the ping package of Debian 12 sets a capability.
  const [release, capability] = (await inGuest('cat /etc/debian_version; getcap /usr/bin/ping')).split('\n');
  expect(capability).toBe(release.startsWith('12.') ? '/usr/bin/ping cap_net_raw=ep' : '');
  expect(await inGuest('getfacl -p /var/log/journal')).toContain('default:group:adm:r-x');
});

test('has its periodic jobs disabled, and they can be enabled', async () => {
  const timers = ['fstrim', 'apt-daily', 'apt-daily-upgrade', 'dpkg-db-backup', 'e2scrub_all'];
  const units = timers.map((name) => `${name}.timer`).join(' ');
  const states = async () => (await inGuest(`systemctl is-enabled ${units} || :`)).trim().split('\n');
  expect(await states()).toEqual(timers.map(() => 'disabled'));
  await inGuest(`systemctl enable ${units}`);
  expect(await states()).toEqual(timers.map(() => 'enabled'));
});

test('Perl and Python can each reseed a resumed kernel', async () => {
  const guest = (script: string) => lab.guest('meta', script);
  // Without /dev/snapshot, only the interpreter under test can reseed the kernel.
  await guest('sudo rm -f /dev/snapshot');
  const loadAgain = async () => {
    await lab.check('suspend');
    expect((await lab.json('resume')).nodes).toMatchObject([{ ready: true, warnings: [] }]);
  };
  await guest('sudo mv /usr/bin/python3 /usr/bin/python3.hidden');
  await loadAgain();
  await guest('sudo mv /usr/bin/python3.hidden /usr/bin/python3 && sudo rm /usr/bin/perl');
  await loadAgain();
});
