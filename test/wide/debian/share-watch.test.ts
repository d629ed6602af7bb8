/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { chownSync, copyFileSync, cpSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { rootShell } from '../../lab/commands.ts';
import { debianSkipReason, prepareDebianImage } from '../../lab/images/debian-image.ts';
import { copyImages, imageCache } from '../../lab/images/mini-image.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { installTools, measureClockLeadMs, watchManifest } from '../../lab/shares/share-watch.ts';
import { expectBranchSwitch, expectSeededEdits } from '../../lab/shares/share-watch-scenarios.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { byTier } from '../../setup/tiers.ts';

const timeoutMs = 30 * 60_000;
const packages = ['vite@5.4.21', 'nodemon@3.1.10'];
const vars = { vm_image: 'local-debian', vm_mem: '1GiB', vm_disk: '8GiB', vm_boot_timeout: '30m' };

/** Each program prints the text of its own file to its own log, and Vite serves its file. */
const startPrograms = `cd /src; PATH=/opt/app:/opt/app/node_modules/.bin:$PATH
setsid vite --host 127.0.0.1 --port 3000 >/tmp/vite.log 2>&1 </dev/null &
setsid nodemon --watch restarted.cjs restarted.cjs >/tmp/nodemon.log 2>&1 </dev/null &
setsid node --watch watched.cjs >/tmp/node.log 2>&1 </dev/null &`;
const readers = {
  'served.js': 'curl -sS http://127.0.0.1:3000/served.js',
  'restarted.cjs': 'cat /tmp/nodemon.log',
  'watched.cjs': 'cat /tmp/node.log',
};

/** Copies the host's Node.js and the packages to a directory, which the guest then copies to its disk. */
function stagePrograms(target: string): void {
  const cache = join(dirname(imageCache), `share-watch-${packages.join('-')}`);
  const install = '[ -e "$0" ] || { npm install --prefix "$0.new" --ignore-scripts "$@" && mv "$0.new" "$0"; }';
  execFileSync('flock', [`${cache}.lock`, 'sh', '-c', install, cache, ...packages], { stdio: 'pipe' });
  cpSync(cache, target, { recursive: true, verbatimSymlinks: true });
  copyFileSync(process.execPath, join(target, 'node'));
}

withRealQemu(() => {
  if (debianSkipReason !== null) {
    test.skip(debianSkipReason, () => undefined);
    return;
  }
  describe('a Debian node with watch, on QEMU 10', { timeout: timeoutMs }, () => {
    let lab: Lab;
    const host = (name: string) => join(lab.folder, 'src', name);

    function edit(label: string, how: 'in place' | 'by rename'): void {
      for (const name of Object.keys(readers)) {
        const path = host(how === 'in place' ? name : `.${name}.swp`);
        writeFileSync(path, `console.log('<${label}>');\n`);
        chownSync(path, lab.uid, lab.uid);
        if (how === 'by rename') renameSync(path, host(name));
      }
    }

    async function expectFollowed(label: string): Promise<void> {
      for (const reader of Object.values(readers))
        await expect
          .poll(() => lab.guest('meta', reader), { timeout: 180_000, interval: 2_000 })
          .toContain(`<${label}>`);
    }

    async function startWith(label: string): Promise<void> {
      // Vite would watch the files of the earlier tests.
      rmSync(host('branches'), { recursive: true, force: true });
      edit(label, 'in place');
      await lab.guest('meta', startPrograms);
      await expectFollowed(label);
    }

    beforeAll(async () => {
      prepareDebianImage();
      const options = { qemu10: true, ordinaryUser: true, isolateNetwork: true };
      lab = openLab({ manifest: watchManifest({}, vars), ...options }).with({ timeoutMs });
      copyImages(imageCache, lab.cache, 'local-debian');
      mkdirSync(host(''));
      writeFileSync(host('.gitignore'), 'app/\n');
      stagePrograms(host('app'));
      execFileSync('chown', ['-R', `${lab.uid}:${lab.uid}`, lab.cache, host('')]);
      await lab.check('up');
      await lab.guest('meta', 'cp -a /src/app /opt/app', rootShell);
      await installTools(lab);
    }, timeoutMs);
    afterAll(() => lab.close());

    test('Python serves the watcher, and keeps the clock', async () => {
      const program = await lab.guest('meta', 'cat "/proc/$(cat /run/paddock-share-events/pid)/comm"', rootShell);
      expect(program).toBe('python3');
      const leadMs = await measureClockLeadMs(lab);
      expect(leadMs).toBeGreaterThan(-20);
      expect(leadMs).toBeLessThan(200);
    });

    test('seeded edits end with the new contents and a newer time', () =>
      expectSeededEdits(lab, byTier({ quick: 20, release: 20, full: 200 })));

    test('a branch switch raises an event for each of 5,000 files', () => expectBranchSwitch(lab, 5_000));

    test('Vite, nodemon and node --watch follow edits, also after a restore', async () => {
      await startWith('first');
      edit('second', 'in place');
      await expectFollowed('second');
      await lab.check('snapshot save base');
      edit('since the save', 'in place');
      await expectFollowed('since the save');
      await lab.check('snapshot restore base --yes');
      await expectFollowed('since the save');
      edit('restored', 'in place');
      await expectFollowed('restored');
    });

    test("they follow an editor's renames, also after a restart", async () => {
      await lab.check('restart');
      await startWith('restarted');
      for (const [index, how] of (['by rename', 'by rename', 'in place'] as const).entries()) {
        edit(`edit ${index}`, how);
        await expectFollowed(`edit ${index}`);
      }
      expect((await lab.json('status --check')).nodes[0]).toMatchObject({ healthy: true, warnings: [] });
    });
  });
});
