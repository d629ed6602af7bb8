/** @module-tag network-namespace */
// A current OpenSSH client warns about the mini image's server, which has no post-quantum key exchange.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { prepareCondaPackage } from '../../lab/packages/conda-package.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { spawnCommand } from '../../lab/run-command.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: box }
`;
const timeoutMs = 400_000;
let lab: Lab;
let env;

const write = (name, text) => writeFileSync(join(lab.folder, name), text);
const onHost = (script) =>
  spawnCommand([...lab.enterNetwork, 'sh', '-c', script], { cwd: lab.folder, env, timeoutMs }).finished;

function expectQuietLogin({ exit, stdout, stderr }) {
  expect(stdout + stderr).not.toContain('post-quantum');
  expect([exit, stdout], stderr).toEqual([0, expect.stringContaining('Linux')]);
}

withRealQemu(() => {
  beforeAll(async () => {
    const plain = openLab({ manifest, isolateNetwork: true });
    env = { ...plain.env, PATH: `${prepareCondaPackage('openssh', '10.5p1')}:${plain.env.PATH}` };
    lab = plain.with({ env, timeoutMs });
    await lab.check('up');
    write('fragment', await lab.output('ssh-config'));
  });
  afterAll(() => lab.close());

  test('the client warns by default', async () => {
    const { stderr } = await onHost('grep -v KexAlgorithms fragment >plain && ssh -F plain box uname');
    expect(stderr).toContain('post-quantum');
  });

  test.each(['ssh box uname', 'ansible all -m raw -a uname'])('paddock %s is quiet', async (command) => {
    expectQuietLogin(await lab.run(command));
  });

  test('the ssh of a local task is quiet, and keeps its IgnoreUnknown', async () => {
    const ssh = 'ssh -n -o "IgnoreUnknown UseKeychain" -o "UseKeychain yes" 10.10.10.10 uname';
    expectQuietLogin(await lab.run(['ansible', 'localhost', '-m', 'raw', '-a', ssh]));
  });

  test('Ansible is quiet with the generated inventory', async () => {
    write('lab.yml', await lab.output('inventory'));
    const ansible = 'ANSIBLE_SSH_CONTROL_PATH_DIR=$PWD ansible -i lab.yml all -m raw -a uname';
    expectQuietLogin(await onHost(`LC_ALL=C.UTF-8 ${ansible} </dev/null 2>&1 | cat`));
  });

  test.each(['ssh', '/usr/bin/ssh'])("%s is quiet before and after the user's IgnoreUnknown", async (ssh) => {
    const parts = [`Include ${lab.folder}/fragment\n`, 'IgnoreUnknown UseKeychain\nUseKeychain yes\n'];
    for (const config of [parts, parts.toReversed()]) {
      write('config', config.join(''));
      expectQuietLogin(await onHost(`${ssh} -F config box uname`));
    }
  });

  test("the control node's configuration is quiet", async () => {
    write('control', await lab.guest('box', 'cat .ssh/config'));
    expectQuietLogin(await onHost('grep -v KexAlgorithms fragment | cat - control >both && ssh -F both box uname'));
    expect(await lab.guest('box', 'ssh -n box uname')).toBe('Linux\n');
  });
});
