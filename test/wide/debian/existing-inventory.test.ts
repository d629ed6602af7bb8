// Follows docs/projects.md in a copy of examples/existing-inventory, with the Debian image published as d12.
/** @module-tag root */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkout } from '../../lab/checkout.ts';
import { prepareDebianImage } from '../../lab/debian-image.ts';
import { codeBlocks, openReader } from '../../lab/manual-reader.ts';
import { snapshotTree } from '../../lab/snapshot-tree.ts';

const page = 'docs/projects.md';
const project = join(checkout, 'examples', 'existing-inventory');

test("the page quotes the example's inventory, and has every command of the example's README", () => {
  const [inventory] = codeBlocks(page, ['ini']);
  expect(inventory.text).toBe(readFileSync(join(project, 'inventories/production/hosts'), 'utf8'));
  const linesOf = (file) => codeBlocks(file).flatMap(({ text }) => text.replaceAll(/^\$ /gmu, '').split('\n'));
  expect(linesOf(page)).toEqual(expect.arrayContaining(linesOf('examples/existing-inventory/README.md')));
});

test('the commands of the page rehearse the playbook and print the quoted output', {
  timeout: 60 * 60_000,
}, async () => {
  prepareDebianImage();
  const { lab, cwd, run, follow } = await openReader({
    images: { d12: 'local-debian' },
    directories: { project },
    isolateNetwork: true,
  });
  const files = snapshotTree(cwd);
  const blocks = codeBlocks(page);
  const [save, restore, purge] = ['snapshot save', 'snapshot restore', 'purge'].map((command) =>
    blocks.findIndex(({ text }) => text.includes(`paddock ${command}`)),
  );
  const readNode = async (node) =>
    (await run(`paddock exec ${node} -- cat /etc/motd /etc/systemd/journald.conf`)).stdout;
  const readNodes = async () => ({ web1: await readNode('web1'), db1: await readNode('db1') });

  await follow(blocks.slice(0, save + 1));
  const fresh = await readNodes();

  const output = await follow(blocks.slice(save + 1, restore));
  const runs = [...output].filter(([command]) => command.includes('ansible-playbook'));
  expect.soft(runs.map(([, stdout]) => stdout.match(/(?<=^(?:TASK|RUNNING HANDLER) \[).*(?=\])/gmu))).toEqual([
    ['Set the login message', 'Limit the journal', 'Restart journald', 'Announce the change'],
    ['Limit the journal', 'Restart journald'],
  ]);
  expect.soft(output.get('paddock logs --source network')).toMatch(/web1 +refused dns chat\.example\.com/u);
  expect.soft(await readNodes()).toEqual({
    web1: expect.stringMatching(/^web1\.example\.com is managed.*\nSystemMaxUse=200M$/su),
    db1: expect.stringMatching(/^db1\.example\.com is managed.*\nSystemMaxUse=2G$/su),
  });

  await follow(blocks.slice(restore, purge));
  expect.soft(await readNodes()).toEqual(fresh);

  await follow(blocks.slice(purge));
  expect.soft(lab.vms()).toEqual([]);
  // The new manifest also changes the times of the directory itself.
  expect.soft(snapshotTree(cwd)).toEqual({ ...files, '': expect.any(String), 'paddock.yml': expect.any(String) });
});

test('init prints the quoted finding if the announcement uses a secret store', async () => {
  const { run } = await openReader({ directories: { project }, isolateNetwork: true });
  await run(`sed -i "s/chat_webhook/lookup('amazon.aws.aws_ssm', 'webhook')/" site.yml`);
  const { all } = await run('paddock init --from inventories/production --rehearsal || echo "status $?"');
  expect(all).toContain(codeBlocks('docs/converting.md', ['text'])[0].text);
  expect(all).toContain('status 5');
});
