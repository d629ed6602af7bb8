// Checks the default route and `vm_host_ports` on the node `router`, during the boots of another test.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { parseDocument } from 'yaml';
import { rootShell } from '../lab/commands.ts';
import { download, printRoute, throughGateway } from '../lab/network/default-route.ts';
import type { Lab } from '../lab/open-lab.ts';
import { openOutside } from '../lab/network/outside.ts';
import { expectRootShell } from '../lab/guest/root-shell.ts';

export const routeVars = 'vm_host_ports: [8080], vm_user_data: user-data.sh';

/** Records the route that user data sees, and from the second boot on, the route that a service sees. */
const userData = `#!/bin/sh
${printRoute} | cat >/run/early-route
cat >/etc/systemd/system/early.service <<END
[Unit]
After=network.target
[Service]
ExecStart=/bin/sh -c '${printRoute} | cat >/run/early-route'
END
ln -s ../early.service /etc/systemd/system/multi-user.target.wants/
`;

const playbook = `- hosts: all
  gather_facts: false
  tasks:
    - setup: { gather_subset: ['!all', '!min', network] }
    - copy: { dest: "{{ playbook_dir }}/facts.json", content: "{{ ansible_default_ipv4 | to_json }}" }
      delegate_to: localhost
`;

/** `lab` has `routeVars`, and is not up yet. `reconfigure` makes the guest configure the NIC `$nic` again. */
export async function openRouteChecks(lab: Lab, reconfigure: string) {
  const outside = await openOutside(lab.enterNetwork);
  onTestFinished(() => void outside.stop());
  writeFileSync(join(lab.folder, 'user-data.sh'), userData);
  const shell = (script) => lab.guest('router', script, rootShell);
  const findNic = () => shell(`ip -4 -o address show to 10.10.10.10 | awk '{ print $2 }'`);

  async function expectBoot() {
    expect.soft(await gatherDefaultAddress(lab)).toMatchObject({ address: '10.10.10.10', interface: await findNic() });
    expect.soft(await shell('cat /run/early-route')).toMatch(throughGateway());
    expect.soft(await shell(`${download()}; ${download('10.0.2.2')}`)).toBe('ok\nok');
    expect.soft(await shell('journalctl -b _PID=1 | grep "ordering cycle" || :')).toBe('');
  }

  async function restartWithoutCloudInit() {
    await shell('touch /etc/cloud/cloud-init.disabled');
    expect.soft((await lab.json('restart')).nodes).toMatchObject([{ warnings: [] }]);
    await expectBoot();
    await expect.soft(expectRootShell(lab, 'router')).resolves.toBeUndefined();
    await shell('rm /etc/cloud/cloud-init.disabled');
  }

  async function expectRouteToReturn() {
    await shell(`nic=${await findNic()}; ${reconfigure}; sleep 5`);
    await expect.poll(() => shell(printRoute), { timeout: 120_000, interval: 2_000 }).toMatch(throughGateway());
    expect(await shell(`${download()}; ${download('10.0.2.2')}`)).toBe('ok\nok');
  }

  return { expectBoot, restartWithoutCloudInit, expectRouteToReturn };
}

/** Ansible is slow, so the manifest has the step only for this call. */
async function gatherDefaultAddress(lab: Lab) {
  const original = readFileSync(lab.manifest, 'utf8');
  const edited = parseDocument(original);
  edited.addIn(['all', 'vars', 'vm_provision'], { name: 'facts', playbook: 'facts.yml', manual: true });
  writeFileSync(lab.manifest, edited.toString());
  writeFileSync(join(lab.folder, 'facts.yml'), playbook);
  writeFileSync(join(lab.folder, 'facts.json'), '{}');
  await lab.check('provision --step facts');
  writeFileSync(lab.manifest, original);
  return JSON.parse(readFileSync(join(lab.folder, 'facts.json'), 'utf8'));
}
