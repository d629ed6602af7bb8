/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { chownSync, copyFileSync, cpSync, mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { rootShell } from '../../lab/commands.ts';
import { prepareDebianImage } from '../../lab/images/debian-image.ts';
import { copyImages, imageCache } from '../../lab/images/mini-image.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { installTools, measureClockLeadMs, watchManifest } from '../../lab/shares/share-watch.ts';
import { expectSeededEdits } from '../../lab/shares/share-watch-scenarios.ts';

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
    await expect.poll(() => lab.guest('meta', reader), { timeout: 180_000, interval: 2_000 }).toContain(`<${label}>`);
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

test('seeded edits end with the new contents and a newer time', () => expectSeededEdits(lab, 20));

test("Vite, nodemon and node --watch follow edits and an editor's renames", { timeout: timeoutMs }, async () => {
  edit('first', 'in place');
  await lab.guest('meta', startPrograms);
  await expectFollowed('first');
  for (const [index, how] of (['by rename', 'by rename', 'in place'] as const).entries()) {
    edit(`edit ${index}`, how);
    await expectFollowed(`edit ${index}`);
  }
  expect((await lab.json('status --check')).nodes[0]).toMatchObject({ healthy: true, warnings: [] });
});
