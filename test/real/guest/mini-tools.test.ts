import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts: { 10.10.10.10: { nodename: meta } }
`;

const serve = `mkdir -p /srv/cgi-bin; cd /srv; echo page >index.html
printf '%s\\n' '#!/bin/sh' 'echo Content-Type: text/plain; echo' 'for n in $(seq 8); do echo $n; sleep $QUERY_STRING; done' >cgi-bin/slow
chmod +x cgi-bin/slow; httpd -p 127.0.0.1:80`;

withRealQemu(() => {
  let lab: Lab;
  const asRoot = (script: string) => lab.guest('meta', script, { sudo: true, trim: true });

  beforeAll(async () => {
    lab = openLab({ manifest });
    await lab.check('up');
  });
  afterAll(() => lab.close());

  test('wget -T ends a stalled download, but not a slow one', async () => {
    await asRoot(serve);
    for (const options of ['', '-T 30', '-qT30', '--timeout=30', '-U -Test'])
      expect(await asRoot(`wget -qO- ${options} http://127.0.0.1/`)).toBe('page');
    expect(await asRoot('wget -qO- -T 6 "http://127.0.0.1/cgi-bin/slow?1"')).toMatch(/8$/u);
    expect(await asRoot('wget -qO- -T 1 "http://127.0.0.1/cgi-bin/slow?60" 2>&1 || echo failed')).toMatch(
      /download timed out[^]*failed$/u,
    );
  });

  test('a boot with a full root disk keeps the files that it would rewrite', async () => {
    const read = () => asRoot('cat /etc/hosts /etc/hostname /etc/passwd /var/lib/cloud/data/instance-id');
    await asRoot("echo '192.0.2.1 mine' >>/etc/hosts; echo renamed >/etc/hostname");
    const before = await read();
    await asRoot('fallocate -l 2G /f || :; cat /dev/zero >/g || :');
    await lab.check('restart');
    expect(await read()).toBe(before);
  });
});
