// A converted loop on two mini guests: its variables have their values there, and a final reboot happens.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { copyMiniImages, prepareMiniImage } from '../../lab/images/mini-image.ts';
import { openLab } from '../../lab/open-lab.ts';

const vagrantfile = String.raw`Vagrant.configure("2") do |config|
  config.vm.box = "debian/bookworm64"
  config.vm.synced_folder ".", "/vagrant", disabled: true
  (1..2).each do |i|
    config.vm.define "n#{i}" do |m|
      m.vm.network "private_network", ip: "192.168.56.1#{i}"
      m.vm.provision "shell", path: "log.sh", args: ["n#{i}", "192.168.56.1#{i}", "rack #{i}"], env: { ID: i * 7 }
      m.vm.provision "shell", inline: "echo \"\e[1m#{i}\" >>/log\ncat /proc/sys/kernel/random/boot_id >/boot-id\nreboot"
    end
  end
end
`;

test('the steps of a converted loop give each node its own values', { timeout: 900_000 }, async () => {
  const cache = mkdtempSync('/tmp/paddock-cache-');
  copyMiniImages(prepareMiniImage(), cache);
  const lab = openLab({ manifest: '', cache, isolateNetwork: true });
  onTestFinished(() => lab.close(() => rmSync(cache, { recursive: true })));
  const cwd = mkdtempSync(join(lab.folder, 'project-'));
  writeFileSync(join(cwd, 'Vagrantfile'), vagrantfile);
  writeFileSync(join(cwd, 'log.sh'), 'echo "$1|$2|$3|$ID" >/log\n');

  await lab.check('init --from Vagrantfile --image local-mini --cpu 1 --mem 256MiB', { cwd });
  const { stdout } = await lab.check('up --json', { cwd, timeoutMs: 800_000 });

  expect(JSON.parse(stdout).provisioning.steps).toHaveLength(2);
  for (const i of [1, 2]) {
    const script = 'cat /log; grep -qf /boot-id /proc/sys/kernel/random/boot_id || echo rebooted';
    const seen = (await lab.runGuest(`n${i}`, script, { cwd })).stdout;
    expect(seen).toBe(`n${i}|192.168.56.1${i}|rack ${i}|${i * 7}\n\u001B[1m${i}\nrebooted\n`);
  }
});
