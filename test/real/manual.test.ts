// Follows the README and the getting-started page, with the mini image published as u24.
/** @module-tag root */
import { expect, test } from 'vitest';
import { openTerminal } from '../lab/in-terminal.ts';
import { codeBlocks, openReader } from '../lab/hosts/manual-reader.ts';

const images = { u24: 'local-mini' };

// manual-install.test.ts runs the installation. wide/debian/develop.test.ts runs the private checkout, which needs Git in the guest.
const readme = codeBlocks('README.md').filter(({ text }) => !/npm install|paddock::/u.test(text));
const rehearsal = readme.filter(({ text }) => text.includes('init --from'));

test("the README's commands lead to a shell, an added node, a resize, a clone and a drill", async () => {
  const { lab, cwd, env, run, follow } = await openReader({ images });
  const blocks = readme.filter((block) => !rehearsal.includes(block));
  const first = await follow(blocks.slice(0, -1));
  expect(first.get('paddock exec web -- ping -c 1 db')).toContain('(10.10.10.11)');
  await run('paddock plan --exit-code');
  const shell = openTerminal('paddock ssh web', { enter: lab.enterHost, cwd, env });
  await shell.shows(/\$ /u);
  shell.type('grep MemTotal /proc/meminfo; exit\n');
  expect(await shell.ended).toBe(0);
  expect(Number(/MemTotal: +(\d+)/u.exec(shell.screen())[1])).toBeGreaterThan(2.5 * 2 ** 20);

  const output = await follow(blocks.slice(-1));
  expect(output.get('paddock --lab copy exec web -- ping -c 1 db')).toContain('from db (10.10.10.11)');
  expect(output.get('paddock exec web -- ping -c 1 -W 2 db')).toContain('100% packet loss');
  expect(output.get('paddock exec web -- ping -c 1 db')).toContain('from db (10.10.10.11)');
  expect(lab.vms()).toEqual([]);
});

test("the README's commands run the playbook of an existing inventory", async () => {
  const { run, follow } = await openReader({ images, isolateNetwork: true });
  await run(`mkdir -p inventories/production
    printf '[web]\\nweb1.example.com ansible_host=203.0.113.5 tier=front\\n' >inventories/production/hosts
    echo '[{ hosts: web, gather_facts: false, tasks: [{ raw: "echo {{ tier }} >played" }, { local_action: raw touch local }] }]' >site.yml`);
  const output = await follow(rehearsal);
  expect(output.get('paddock changes')).toMatch(/\+ \/home\/\w+\/played/u);
  expect((await run('paddock exec web1 -- cat played')).stdout).toBe('front');
  expect((await run('ls')).stdout.split('\n')).not.toContain('local');
});

test('the commands in the getting-started page work', async () => {
  const { lab, follow } = await openReader({ images });
  const output = await follow(codeBlocks('docs/getting-started.md'));
  expect(output.get('paddock exec web -- cat /etc/greeting')).toBe('Hello from web');
  expect(output.get('paddock exec db -- cat /etc/greeting')).toBe('Welcome to db');
  expect(output.get('paddock exec db -- sudo ls /data')).toContain('note.txt');
  expect(output.get('paddock exec db -- sudo ls /data/note.txt')).toBe('/data/note.txt');
  expect(output.get('paddock plan')).toContain('paddock resize');
  expect(output.get('paddock exec db -- df -h /data')).toMatch(/\b(19\d|200)(\.\d)?G/u);
  expect(output.get('paddock exec db -- sudo cat /data/note.txt')).toBe('hello from the host');
  expect(output.get('paddock disk list')).toContain('/data');
  expect(lab.vms()).toEqual([]);
});
