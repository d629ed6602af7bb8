// Clones a cloud-init guest with and without its memory. The node `meta` has /data, and `cloneUserData` as its user data.
import { expect } from 'vitest';
import { acceptsKeyOf } from '../lab/lifecycle/clones.ts';
import { rootShell } from '../lab/commands.ts';
import type { Lab } from '../lab/open-lab.ts';

export const cloneUserData = `#cloud-config
bootcmd: ["echo boot >>/var/boots"]
runcmd: ["echo first >>/var/firsts"]
`;
const noRewrite = expect.not.arrayContaining([expect.stringMatching(/^names:/u)]);
const facts = 'cloud-init status --wait >/dev/null; hostname; cat /data/kept /var/firsts; wc -l </var/boots';
const hostKey = 'ssh-keygen -y -f /etc/ssh/ssh_host_ed25519_key';

/** Renames the guest, adds an account and saves the snapshot `ready`. The guest must be in its first boot. */
export async function saveCloneSource(lab: Lab, loginUser: string): Promise<void> {
  const source = lab.with(rootShell);
  await source.guest('meta', 'echo kept >/data/kept');
  await source.guest(
    'meta',
    `cloud-init status --wait >/dev/null; hostnamectl set-hostname db1.corp
    useradd -m -p '*' app && cp -r ~${loginUser}/.ssh ~app/ && chown -R app: ~app/.ssh`,
  );
  await source.check('snapshot save ready');
}

/** Stops the lab, and clones the snapshot of `saveCloneSource`. */
export async function expectDistinctClones(lab: Lab, loginUser: string): Promise<void> {
  const source = lab.with(rootShell);
  const [warm, cold] = ['warm', 'cold'].map(source.named);
  const expectOwnKeys = async (copy: Lab, origin: Lab) => {
    for (const user of [loginUser, 'app'])
      expect([await acceptsKeyOf(copy, copy, user), await acceptsKeyOf(copy, origin, user)]).toEqual([true, false]);
  };
  const hostKeys = [await source.guest('meta', hostKey)];

  await source.check('stop');
  const { nodes } = await source.json('clone warm --snapshot ready');
  expect(nodes).toMatchObject([{ ready: true, warnings: [] }]);
  expect(await warm.guest('meta', facts)).toBe('db1.corp\nkept\nfirst\n1');
  await expectOwnKeys(warm, source);
  hostKeys.push(await warm.guest('meta', hostKey));

  await warm.check('stop');
  await warm.check('clone cold');
  expect((await cold.json('up')).nodes).toMatchObject([{ ready: true, warnings: [], repairs: noRewrite }]);
  expect(await cold.guest('meta', facts)).toBe('db1.corp\nkept\nfirst\n2');
  await expectOwnKeys(cold, warm);
  expect(new Set([...hostKeys, await cold.guest('meta', hostKey)]).size).toBe(3);
}
