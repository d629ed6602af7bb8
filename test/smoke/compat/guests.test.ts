import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { lacksRoot } from '../../lab/lacks-root.ts';
import { expectBaseline } from '../../compat/baseline.ts';
import { observeCommands } from '../../compat/json-lines.ts';
import { openRealCompatLab } from '../../compat/released.ts';

withRealQemu(() => {
  if (lacksRoot('give the commands their own /etc/hosts')) return;

  test('commands that need real guests keep their exit codes and JSON keys', async () => {
    const lab = openRealCompatLab({ isolateHostFiles: true });
    onTestFinished(() => lab.close());
    writeFileSync(join(lab.folder, 'script.sh'), 'echo done\n');
    const { lines, observe } = observeCommands((...args) => lab.run(args));
    // Waking a guest reports a repair only if its clock is wrong, which must not depend on the speed of the host.
    const setClockBack = async () =>
      expect((await lab.run(['exec', 'db', '--', 'sudo', 'date', '-s', '@1700000000'])).exit).toBe(0);

    // `plan` reports the cached probe of the accelerator, which a new machine lacks.
    await lab.run(['doctor']);
    await observe('no lab', ['up']);
    await observe('running', ['status', 'status --check', 'list', 'inventory', 'hosts install --dry-run']);
    await observe('running', ['exec db -- true', 'exec db -- false', 'exec --all -- true', 'cp script.sh db:']);
    await observe('running', ['provision --script script.sh', 'ssh-config --install', 'ssh-config --remove']);
    await observe('running', ['network partition db', 'network delay meta 5ms --loss 1%']);
    await observe('faults', ['status', 'network status', 'network heal']);
    await setClockBack();
    await observe('running', ['snapshot save warm']);
    await observe('snapshot', ['snapshot list', 'disk list', 'snapshot save warm', 'snapshot restore absent --yes']);
    await observe('snapshot', ['snapshot restore warm', 'snapshot restore warm --yes']);
    await setClockBack();
    await observe('snapshot', ['suspend']);
    await observe('suspended', ['status', 'plan', 'exec db -- true', 'resume']);
    await observe('snapshot', ['purge --dry-run', 'snapshot delete warm --yes', 'stop --force']);
    await observe('stopped', ['disk export db /data copy.qcow2', 'purge --yes']);

    // An empty list would pin no type for the warnings.
    expect(lines).toContain('no lab: up: .nodes[].warnings[] string');
    expectBaseline('json-keys-guests.txt', lines);
  });
});
