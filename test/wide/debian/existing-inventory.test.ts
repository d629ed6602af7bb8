// Follows docs/projects.md in a copy of examples/existing-inventory, with the Debian image published as d12.
/** @module-tag root */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { pasteFacts } from '../../lab/provision/ansible-project.ts';
import { checkout } from '../../lab/checkout.ts';
import { prepareDebianImage } from '../../lab/images/debian-image.ts';
import { codeBlocks, openReader } from '../../lab/hosts/manual-reader.ts';
import { packageSourceUserData, startPackageProxy } from '../../lab/packages/package-proxy.ts';
import { snapshotTree } from '../../lab/state/snapshot-tree.ts';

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
  const { lab, cwd, run, follow, transcript } = await openReader({
    images: { d12: 'local-debian' },
    directories: { project },
    isolateNetwork: true,
  });
  const files = snapshotTree(cwd);
  const blocks = codeBlocks(page);
  const [save, resume, restore, purge] = ['snapshot save', 'up --no-provision', 'snapshot restore', 'purge'].map(
    (command) => blocks.findIndex(({ text }) => text.includes(`paddock ${command}`)),
  );
  const readNode = async (node) =>
    (await run(`paddock exec ${node} -- cat /etc/motd /etc/systemd/journald.conf`)).stdout;
  const readNodes = async () => ({ web1: await readNode('web1'), db1: await readNode('db1') });

  const editManifest = (edit) => {
    const { all } = parse(readFileSync(join(cwd, 'paddock.yml'), 'utf8'));
    edit(all);
    writeFileSync(join(cwd, 'paddock.yml'), stringify({ all }));
  };

  await follow(blocks.slice(0, save));
  // A local repository stands in for Debian's mirror. fail2ban only recommends python3-systemd.
  const proxy = await startPackageProxy(lab, ['fail2ban', 'python3-systemd', 'nftables', 'nginx']);
  onTestFinished(() => proxy.close());
  const server = `10.0.2.4:${new URL(proxy.url).port}`;
  writeFileSync(
    join(lab.folder, 'user-data'),
    `${packageSourceUserData}      Acquire::http::Proxy "http://${server}";\n`,
  );
  editManifest(({ vars }) =>
    Object.assign(vars, { vm_internet: [...vars.vm_internet, server], vm_user_data: '../user-data' }),
  );
  await follow([blocks[save]]);
  const fresh = await readNodes();
  const unowned = await run(
    `paddock exec db1 -- sh -c 'for f in /etc/apt/apt.conf* /etc/apt/*.d/* /etc/dpkg/*.d/*; do dpkg -S $f >/dev/null 2>&1 || echo $f; done'`,
  );
  expect.soft(unowned.stdout.split('\n').filter((path) => !/\*|test-source/u.test(path))).toEqual([]);

  await follow(blocks.slice(save + 1, resume - 1));
  const [, overrides] = /add "(.*?)" to vm_ansible/u.exec(transcript.at(-1));
  editManifest(({ vars }) => Object.assign(vars.vm_ansible, parse(overrides)));
  expect(readFileSync(join(checkout, page), 'utf8')).toContain(pasteFacts(cwd, transcript.at(-1)));
  await follow([blocks[resume - 1]]);
  expect(transcript.at(-1)).toContain('vm_ansible.skip');
  const [, alias, apply] = /(vm_alias: \[.*?\]).*Then run (.*)/u.exec(transcript.at(-1));
  expect(codeBlocks(page, ['yml'])[0].text).toContain(alias);
  editManifest(({ hosts }) => Object.assign(hosts['web1.example.com'], parse(alias)));
  const commands = blocks.flatMap(({ text }) => text.replaceAll(/^\$ | +#.*/gmu, '').split('\n'));
  expect(commands).toEqual(
    expect.arrayContaining([apply, ...transcript.join('\n').match(/(?<=^next: ).*ansible.*/gmu)]),
  );
  const output = await follow(blocks.slice(resume, restore));
  for (const node of ['web1', 'db1']) {
    expect.soft((await run(`paddock exec ${node} -- systemctl --failed --no-legend`)).stdout).toBe('');
    expect.soft((await run(`paddock exec ${node} -- sudo fail2ban-client status`)).stdout).toContain('sshd');
  }
  await run('paddock exec web1 -- test -f /usr/share/doc/fail2ban/changelog.Debian.gz');
  await run("paddock exec web1 -- grep 'allow 198.51.100.10;' /etc/nginx/nginx.conf");
  const runs = [...output].filter(([command]) => command.includes('ansible-playbook'));
  expect.soft(runs.map(([, stdout]) => stdout.match(/(?<=^(?:TASK|RUNNING HANDLER) \[).*(?=\])/gmu))).toEqual([
    ['proxy : Configure nginx', 'proxy : Restart nginx', 'Announce the change'],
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
  rmSync(join(cwd, 'lab'), { recursive: true });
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
