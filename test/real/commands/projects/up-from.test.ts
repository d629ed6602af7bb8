// New worktrees start from the node of the main checkout.
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openLab } from '../../../lab/open-lab.ts';

const manifest = (disk: string) => `all:
  vars:
    vm_image: local-mini
    vm_mem: 256MiB
    vm_cpu: 1
    vm_disk: 1GiB
    vm_disks: [{ path: /data, size: ${disk}, fs: ext4 }]
    vm_shares:
      - { host: ., guest: /src, readonly: false, workdir: true, same_path: true, guest_dirs: [node_modules, .venv, build] }
    vm_provision: [{ name: tools, run: 'echo ran >>$HOME/steps' }]
  hosts:
    10.10.10.10: { nodename: dev }
`;

async function openRepository(text: string) {
  const lab = openLab({ manifest: '' }).with({ env: { PADDOCK_HOME: undefined } });
  onTestFinished(() => lab.close());
  rmSync(lab.manifest);
  const at = (path) => join(lab.folder, path);
  const from = (path) => lab.with({ cwd: at(path), trim: true });
  const author = ['-c', 'user.name=Test', '-c', 'user.email=test@example.invalid'];
  const git = (...args) => execFileSync('git', [...author, ...args], { cwd: at('shop'), env: lab.env, stdio: 'pipe' });
  mkdirSync(at('shop'));
  writeFileSync(at('shop/paddock.yml'), text);
  for (const args of [['init'], ['add', '.'], ['commit', '-m', 'Add the manifest']]) git(...args);
  writeFileSync(at('shop/NAME'), 'shop');
  await from('shop').check('up');
  const addWorktree = (name) => {
    git('worktree', 'add', '--detach', at(name));
    writeFileSync(at(`${name}/NAME`), name);
  };
  return { at, from, addWorktree, sh: (path, script) => from(path).output(['exec', 'dev', '--', 'sh', '-ec', script]) };
}

const bootId = 'cat /proc/sys/kernel/random/boot_id';

test("the copy has the source's latest data, its own checkout, and nothing that was built for the other", async () => {
  const { at, from, sh, addWorktree } = await openRepository(manifest('64MiB'));
  addWorktree('fix');
  writeFileSync(at('fix/paddock.yml'), manifest('256MiB'));
  const boot = await sh('shop', bootId);
  const fill = 'echo module >node_modules/a; echo home >$HOME/a; echo venv >.venv/pyvenv.cfg; echo app >build/app';
  await sh('shop', `${fill}; echo data | sudo tee /data/a; mkdir node_modules/.bin node_modules/.cache`);
  // The setting of an earlier release's step.
  const cargo = `sudo mkdir /.cargo; echo "build.target-dir = '$HOME/.cache/target'" | sudo tee /.cargo/config.toml`;
  await sh('shop', `${cargo}; mkdir -p $HOME/.cache/target; cd $HOME/.cache; touch other target/.rustc_info.json`);

  const { stdout, stderr } = await from('fix').check('up --from shop --json');
  const { nodes } = JSON.parse(stdout);
  expect(stdout + stderr).toMatch(/nothing in \/src\/.venv, \/src\/build, .* provision --step tools dev/u);
  expect(nodes).toMatchObject([{ action: 'created', state: 'running', warnings: [] }]);
  expect(await sh('fix', 'pwd; cat node_modules/a $HOME/a /data/a $HOME/steps NAME')).toBe(
    [at('fix'), 'module', 'home', 'data', 'ran', 'fix'].join('\n'),
  );
  expect(await sh('fix', 'find .venv build node_modules/.[a-z]* -type d -o -type f')).toBe(
    '.venv\nbuild\nnode_modules/.bin',
  );
  expect(await sh('fix', 'ls -A $HOME/.cache')).toBe('other');
  expect(Number(await sh('fix', "df -m /data | awk 'END { print $2 }'"))).toBeGreaterThan(200);
  // Git refuses a checkout of root's, in which it would otherwise find every file deleted.
  expect(await sh('fix', `ls -A ${at('shop')}; stat -c %u ${at('shop')}`)).toBe('.git\n0');
  expect(await sh('fix', `grep -c '${at('shop')} ' /etc/fstab /proc/mounts || :`)).toBe('/etc/fstab:0\n/proc/mounts:0');
  expect(await sh('shop', `${bootId}; ls .venv`)).toBe(`${boot}\npyvenv.cfg`);

  await sh('fix', 'touch .venv/pyvenv.cfg');
  for (const line of ['up --from shop', 'restart', 'plan --exit-code']) await from('fix').check(line);
  await from('shop').check('purge --yes');
  expect(await sh('fix', 'ls .venv; cat node_modules/a')).toBe('pyvenv.cfg\nmodule');
});
