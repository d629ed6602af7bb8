// The archive, unpacked to a path with a space and called through a link, with Node.js 18 first on PATH.
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { bundleScript } from '../../fakes/bundle-script.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { unpackPackage } from '../../lab/releases/built-package.ts';
import { expectFetchFromNode } from '../../lab/releases/fetch-from-node.ts';
import { checkout } from '../../lab/checkout.ts';
import { commandsOf } from '../../lab/commands.ts';
import { prepareCondaPackage } from '../../lab/packages/conda-package.ts';
import { openLab } from '../../lab/open-lab.ts';
import { spawnCommand } from '../../lab/run-command.ts';
import { twoNodes } from '../../lab/two-nodes.ts';

const directory = temporaryDirectory('paddock-archive-');
const links = join(directory, 'my links');
let unpacked: ReturnType<typeof unpackPackage>;

beforeAll(() => {
  unpacked = unpackPackage(join(directory, 'my programs'));
  mkdirSync(links);
  symlinkSync(join(prepareCondaPackage('nodejs', '18'), 'node'), join(links, 'node'));
  for (const name of ['paddock', 'paddock-inventory', 'git-remote-paddock'])
    symlinkSync(join(unpacked.prefix, 'bin', name), join(links, name));
}, 30 * 60_000);

test("a lab runs a playbook, which sees the user's own Node.js", async () => {
  const steps = 'vm_provision: [{ name: site, playbook: site.yml }], vm_disks';
  const { lab, paddock, shell } = openProject(twoNodes.replace('vm_disks', steps));
  const playbook = `- hosts: all
  gather_facts: false
  tasks: [{ raw: "echo {{ lookup('pipe', 'node --version') }} >played" }]
`;
  writeFileSync(join(lab.folder, 'site.yml'), playbook);
  await paddock.check('up');
  expect(await paddock.guest('node-1', 'cat played')).toMatch(/^v18\./u);
  await paddock.guest('meta', 'sudo ping -c 1 -w 30 10.10.10.11');

  // A project may hold a link to the installed link.
  await shell.check(['ln -s "$(command -v paddock-inventory)" .']);
  const output = await shell.output(['ansible -i paddock.yml -i paddock-inventory 10.10.10.11 -m raw -a hostname']);
  expect(output).toContain('node-1');
  await paddock.check('purge --yes');
  expect(lab.vms()).toEqual([]);
});

test('Git fetches the work of a private checkout', async () => {
  const { lab, shell } = openProject('');
  await expectFetchFromNode(lab.folder, 'local-mini', (script) => shell.output([`unset PADDOCK_HOME; ${script}`]));
});

test('the converter writes a manifest that plans', async () => {
  const { lab, paddock } = openProject('');
  const settings = 'config.vm.box = "debian/bookworm64"; config.vm.hostname = "web#{1 + 1}"';
  writeFileSync(join(lab.folder, 'Vagrantfile'), `Vagrant.configure("2") { |config| ${settings} }\n`);
  await paddock.check('init --from Vagrantfile -f converted.yml');
  expect(readFileSync(join(lab.folder, 'converted.yml'), 'utf8')).toContain('web2');
  expect((await paddock.json('plan -f converted.yml')).nodes).toMatchObject([{ outcome: 'create' }]);
});

test('the runtime accepts the code cache', async () => {
  const script = await bundleScript('test/contract/load-program.program.ts');
  onTestFinished(script.remove);
  const { stdout } = await execa(unpacked.runtime, [script.path, join(unpacked.root, 'dist')], { extendEnv: false });
  expect(JSON.parse(stdout)).toMatchObject({ usesCache: true });
});

test('bash, fish and zsh load their completions from the archive', async () => {
  const { shell } = openProject('');
  const share = join(unpacked.prefix, 'share');
  const scripts = {
    bash: 'source "$SHARE/bash-completion/completions/paddock"; COMP_WORDS=(paddock des); COMP_CWORD=1; _paddock; echo $COMPREPLY',
    fish: 'set fish_complete_path $SHARE/fish/vendor_completions.d; complete --do-complete "paddock des"',
    // The first call of the autoloaded function must already offer words.
    zsh: 'fpath=("$SHARE/zsh/site-functions"); autoload _paddock; compadd() { echo $@ }; words=(paddock des); CURRENT=2; _paddock',
  };
  for (const [name, script] of Object.entries(scripts)) {
    const output = await shell.output([`${name} -c "$SCRIPT"`], { env: { SCRIPT: script, SHARE: share } });
    expect(output, name).toContain('destroy');
  }
});

test('a Node.js with shared libraries is not packaged', async () => {
  const output = join(directory, 'release');
  const args = [join(checkout, 'scripts', 'package.mjs'), '--format', 'tar.gz', '--output', output];
  const shared = join(prepareCondaPackage('nodejs', '24'), 'node');
  const { exitCode, stderr } = await execa(shared, args, { reject: false });
  expect(exitCode).toBe(1);
  expect(stderr).toMatch(/^error: .* needs shared libraries .*libnode.*libicu.*$/u);
  expect(existsSync(output)).toBe(false);
});

function openProject(manifest: string) {
  const lab = openLab({ manifest, isolateNetwork: true });
  onTestFinished(() => lab.close());
  const commands = (...prefix: string[]) =>
    commandsOf((args, options) => {
      const env = { ...lab.env, PATH: `${links}:${lab.env.PATH}`, ...options.env };
      return spawnCommand([...lab.enterNetwork, ...prefix, ...args], { cwd: lab.folder, env, timeoutMs: 600_000 });
    });
  return { lab, paddock: commands('paddock'), shell: commands('sh', '-ec') };
}
