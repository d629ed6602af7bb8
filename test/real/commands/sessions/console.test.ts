import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';
import { inTerminal } from '../../../lab/in-terminal.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { oneNode } from '../../../lab/two-nodes.ts';

withRealQemu(() => {
  let lab: Lab;
  const exec = (...words: readonly string[]) => lab.run(['exec', 'meta', '--', ...words]);

  beforeAll(async () => {
    lab = openLab({ manifest: oneNode });
    const up = await lab.run(['up']);
    expect(up.exit, up.stderr).toBe(0);
    // Repeated logins must succeed as soon as the node is ready.
    const first = await Promise.all([exec('echo', 'hi'), exec('echo', 'hi')]);
    expect(first).toMatchObject([
      { stdout: 'hi\n', exit: 0 },
      { stdout: 'hi\n', exit: 0 },
    ]);
  });

  afterAll(async () => {
    await lab.close();
  });

  test('exec preserves arguments with special characters', async () => {
    const words = ['two words', "it's", '"', '$HOME', '`id`', ';', '', 'a\nb', '\\', '*', '-n', 'é', '&&', '~', '#'];
    const script = 'for word; do printf "<%s>" "$word"; done';
    const ended = await exec('sh', '-c', script, 'sh', ...words);
    expect(ended.stdout).toBe(words.map((word) => `<${word}>`).join(''));
  });

  test.each([0, 1, 7, 126, 255])('exec propagates exit status %i', async (status) => {
    expect((await exec('sh', '-c', `exit ${status}`)).exit).toBe(status);
  });

  test('exec forwards stdin byte for byte', async () => {
    expect(await lab.run(['exec', 'meta', '--', 'cat'], { stdin: 'hi\n' })).toMatchObject({ stdout: 'hi\n', exit: 0 });
    const much = 'paddock '.repeat(40_000);
    const counted = await lab.run(['exec', 'meta', '--', 'wc', '-c'], { stdin: much });
    expect(counted.stdout.trim()).toBe(String(much.length));
  });

  test('a connection failure exits 255, with one JSON document if requested', async () => {
    const ended = await lab.run(['exec', 'nobody', '--json', '--', 'true']);
    expect(ended.exit).toBe(255);
    expect(JSON.parse(ended.stdout)).toMatchObject({ error: expect.any(String) as string });
  });

  test('console shows serial output, forwards Ctrl-C and detaches on Ctrl-]', async () => {
    const terminal = inTerminal(lab, 'stty -g >before; paddock console meta; echo "status=$?"; stty -g >after');
    await terminal.shows(/Ctrl-\] to detach/u);
    terminal.type('\r');
    await terminal.shows(/[#$] $/u);
    // A serial line drops input while the shell changes the terminal settings.
    await sleep(1000);
    terminal.type('sleep 1000\r');
    await terminal.shows(/sleep 1000\s*\n/u);
    await sleep(1000);
    terminal.type('\u0003');
    await terminal.shows(/\^C[^]*[#$] $/u);
    await sleep(1000);
    terminal.type('echo con$((40+2))sole\r');
    await terminal.shows(/con42sole/u);
    terminal.type('\u001d');
    await terminal.shows(/status=0/u);
    expect(await terminal.ended).toBe(0);
    expect(readFileSync(join(lab.folder, 'after'), 'utf8')).toBe(readFileSync(join(lab.folder, 'before'), 'utf8'));
    expect(lab.vms()).toHaveLength(1);
  });

  test('console --root refers to the serial console on a guest without systemd', async () => {
    const { stderr } = await lab.check('console meta --root', { stdin: 'true', exit: 4 });
    expect(stderr).toMatch(/without systemd[^]*^next: paddock console meta$/mu);
  });

  test('ssh in a terminal opens a shell and returns its exit status', async () => {
    const terminal = inTerminal(lab, 'paddock ssh meta; echo "status=$?"');
    await terminal.shows(/[#$] $/u);
    terminal.type('tty; echo user=$(id -un)\r');
    await terminal.shows(/user=dba/u);
    expect(terminal.screen()).toContain('/dev/pts/');
    terminal.type('exit 9\r');
    await terminal.shows(/status=9/u);
    expect(await terminal.ended).toBe(0);
  });

  test('a node accepts logins immediately after up, stop and start', async () => {
    const stopped = await lab.run(['stop', '--json']);
    expect(JSON.parse(stopped.stdout)).toMatchObject({ status: 'complete', nodes: [{ state: 'stopped' }] });
    expect(lab.vms()).toEqual([]);
    expect((await lab.run(['start'])).exit).toBe(0);
    for (let time = 0; time < 3; time += 1) expect(await exec('true')).toMatchObject({ exit: 0, stderr: '' });
  });
});
