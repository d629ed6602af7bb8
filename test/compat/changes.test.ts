// A release has saved two records of a guest, between which every section changed except for the firewall.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { rootShell } from '../lab/commands.ts';
import { expectBaseline } from './baseline.ts';
import { keysOf } from './json-lines.ts';
import { expectPortable, fixtures, openRealCompatLab, runCompat } from './released.ts';
import { homeWithState, portableState } from './state-files.ts';

/** The mini image has neither dpkg nor systemd, so scripts print what those programs would. */
const setUp = String.raw`
mkdir -p /var/lib/dpkg/info /run/systemd/system /run/systemd/units /etc/systemd/system/multi-user.target.wants
program() { rm -f /usr/sbin/$1; printf '#!/bin/sh\n%s\n' "$2" >/usr/sbin/$1; chmod +x /usr/sbin/$1; }
program dpkg-query 'case $3 in *Conffiles*) ;; *) cat /var/lib/dpkg/status ;; esac'
program systemctl '[ $1 != list-units ] || cat /run/units'
program find 'case $1:$2 in
  /run/systemd/units:-ignore*) cat /run/invocations ;;
  /run/systemd/units:*) ;;
  *) exec busybox find "$@" ;;
esac'
printf '%s install installed\n' 'app 1.0' 'old 2.0' >/var/lib/dpkg/status
for unit in app worker; do echo '[Service]' >/etc/systemd/system/$unit.service; done
printf '%s.service loaded active running Service\n' app worker >/run/units
printf 'invocation:%s.service 1\n' app worker >/run/invocations
echo 'workers = 1' >/etc/app.conf; touch /etc/old.conf /etc/private.conf`;

const edit = String.raw`
printf '%s install installed\n' 'app 1.1' 'tool 3.0' >/var/lib/dpkg/status
echo tool >/usr/bin/tool; echo /usr/bin/tool >/var/lib/dpkg/info/tool.list
(cd / && md5sum usr/bin/tool) >/var/lib/dpkg/info/tool.md5sums
printf '%s Service\n' 'app.service loaded active running' 'worker.service loaded failed failed' >/run/units
echo 'invocation:app.service 2' >/run/invocations
httpd -p 0.0.0.0:9100 -h /tmp
echo 'app:x:700:700::/:/bin/sh' >>/etc/passwd
mkdir -p /srv; mount -t tmpfs scratch /srv
echo 10 >/proc/sys/vm/swappiness
echo 'workers = 2' >/etc/app.conf; rm /etc/old.conf; chmod 600 /etc/private.conf; ln -s app.conf /etc/link.conf`;

test('released records can be compared', async () => {
  const lab = openRealCompatLab({ cache: temporaryDirectory('paddock-compat-') });
  onTestFinished(() => lab.close());
  for (const { version, text } of await fixtures('changes.json', recordChanges)) {
    const { state, records } = JSON.parse(text) as { state: string; records: Record<string, string> };
    const home = homeWithState(state);
    mkdirSync(join(home, 'paddock-changes'), { mode: 0o700 });
    for (const [path, packed] of Object.entries(records))
      writeFileSync(join(home, path), gunzipSync(Buffer.from(packed, 'base64')), { mode: 0o600 });
    const compare = async (since: string, until: string) => {
      const args = ['changes', '--since', since, '--until', until, '--patch', '--exit-code', '--json', '--home', home];
      const { exit, stdout } = await runCompat(lab, args, { cwd: home });
      return { exit, report: JSON.parse(stdout) };
    };

    const { exit, report } = await compare('before', 'after');
    expect({ exit, ...report }, version).toMatchObject({
      exit: 10,
      nodes: [{ name: 'meta', event: null, unread: [], failedUnits: [{ unit: 'worker.service', state: 'failed' }] }],
    });
    const [{ changes }] = report.nodes;
    expect(changes.map(({ section, kind, name }) => `${section} ${kind} ${name}`)).toEqual([
      'packages modified app',
      'packages removed old',
      'packages added tool',
      'services modified app.service',
      'services failed worker.service',
      'ports added tcp *:9100',
      'accounts added app',
      'mounts added /srv',
      'kernel modified vm.swappiness',
      'files modified /etc/app.conf',
      'files added /etc/link.conf',
      'files removed /etc/old.conf',
      'files modified /etc/private.conf',
      'files modified /srv/',
    ]);
    expect(changes.find(({ name }) => name === '/etc/app.conf').patch).toContain('-workers = 1\n+workers = 2');
    expectBaseline('json-keys-changes.txt', keysOf(report));
    expect(await compare('before', 'before')).toMatchObject({ exit: 0, report: { nodes: [{ status: 'unchanged' }] } });
  }
});

/** The state, and the records by their paths, as gzip in base64 and without the guest's private keys. */
async function recordChanges(): Promise<string> {
  const lab = openRealCompatLab({ isolateNetwork: true }, 'one-node');
  onTestFinished(() => lab.close());
  await lab.check('up', { timeoutMs: 500_000 });
  const records: Record<string, string> = {};
  for (const [name, script] of Object.entries({ before: setUp, after: edit })) {
    await lab.guest('meta', `PATH=/usr/sbin:/sbin:$PATH${script}`, rootShell);
    await lab.check(`changes --save ${name}`);
    const path = `paddock-changes/${name}@meta`;
    const text = readFileSync(join(lab.home, path), 'utf8').replaceAll(/-----BEGIN [A-Z ]*PRIVATE KEY[^"]*/gu, 'key');
    expectPortable(path, text);
    records[path] = gzipSync(text).toString('base64');
  }
  await lab.check('stop --force');
  return `${JSON.stringify({ state: portableState(lab), records }, null, 2)}\n`;
}
