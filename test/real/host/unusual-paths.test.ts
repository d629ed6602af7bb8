import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { hostileSsh } from '../../lab/ssh/hostile-ssh.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { copyMiniImages, prepareMiniImage } from '../../lab/images/mini-image.ts';
import { oneNode } from '../../lab/two-nodes.ts';

const odd = `it's a "home", ünïcode %h ~ $HOME \${x}`;
const long = `${'long '.repeat(20)}/${'path-'.repeat(20)}`;

/** A command prefix that sets the umask. */
const underUmask = (umask: string) => ['sh', '-c', `umask ${umask}; exec "$@"`, 'sh'] as const;

/** Lists the permission bits of every file and directory in the tree. */
function modesBelow(folder: string): readonly (readonly [string, string])[] {
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' });
  return ['', ...names].map((name) => {
    const stat = statSync(join(folder, name));
    return [name, `${stat.isDirectory() ? 'd' : 'f'}${(stat.mode & 0o777).toString(8)}`];
  });
}

withRealQemu(() => {
  const places = mkdtempSync('/tmp/paddock-places-');
  const cache = join(places, 'images, of "mine" é');
  const labs: Lab[] = [];
  let agent: { readonly [name: string]: string } = {};

  function open(homeName: string): Lab {
    const lab = openLab({ manifest: oneNode, homeName, cache });
    labs.push(lab);
    return lab;
  }

  beforeAll(() => {
    copyMiniImages(prepareMiniImage(), cache);
    agent = startAgent(places);
  });

  afterAll(async () => {
    for (const lab of labs) await lab.close();
    if (agent['SSH_AGENT_PID'] !== undefined) process.kill(Number(agent['SSH_AGENT_PID']));
    rmSync(places, { recursive: true, force: true });
  });

  test('a lab comes up with unusual paths and settings, and its files stay private', async () => {
    const lab = open(odd);
    const elsewhere = join(places, 'some, where');
    mkdirSync(elsewhere);
    const manifest = join(elsewhere, "it's, mine.yml");
    writeFileSync(manifest, oneNode);
    hostileSsh(lab.folder);
    const env = { ...agent, LANG: 'pt_BR.UTF-8', LC_ALL: 'pt_BR.UTF-8', LANGUAGE: 'pt_BR' };
    const up = await lab.run(['up', '-f', manifest, '--json'], { env, cwd: elsewhere, under: underUmask('000') });
    expect(up.exit, up.stderr).toBe(0);
    expect(JSON.parse(up.stdout)).toMatchObject({ status: 'complete', nodes: [{ ready: true }] });
    const inside = await lab.run(['exec', 'meta', '--', 'hostname'], { env, cwd: elsewhere });
    expect(inside).toMatchObject({ exit: 0, stdout: 'meta\n' });
    const exposed = modesBelow(lab.home)
      .filter((entry) => !isBaseImage(entry))
      .filter(([, mode]) => !/^(?:d700|f[64]00)$/u.test(mode));
    expect(exposed).toEqual([]);
    expect(existsSync(join(lab.folder, 'pwned'))).toBe(false);
  });

  test('sockets are placed elsewhere when the lab path is too long', async () => {
    const lab = open(long);
    const up = await lab.run(['up', '--no-wait', '--json'], { under: underUmask('000') });
    expect(up.exit, up.stderr).toBe(0);
    expect(lab.home.length).toBeGreaterThan(150);
    expect(JSON.parse((await lab.run(['status', '--json'])).stdout)).toMatchObject({
      nodes: [{ observed: 'running' }],
    });
    expect(
      modesBelow(lab.home)
        .filter((entry) => !isBaseImage(entry))
        .filter(([, mode]) => !/^(?:d700|f[64]00)$/u.test(mode)),
    ).toEqual([]);
    const sockets = join(lab.folder, 'run', 'paddock');
    const modes = modesBelow(sockets).map(([, mode]) => mode);
    // The directories are private. Files that QEMU creates in them follow its umask.
    expect(modes.length).toBeGreaterThan(3);
    expect(modes.filter((mode) => mode.startsWith('d') && mode !== 'd700')).toEqual([]);
    expect((await lab.run(['purge', '--yes'])).exit).toBe(0);
  });

  test('a socket directory that is too long gives one error before anything is created', async () => {
    const lab = open('home');
    const up = await lab.run(['up', '--json'], { env: { XDG_RUNTIME_DIR: join(lab.folder, 'x'.repeat(100)) } });
    expect(up.exit).not.toBe(0);
    expect(JSON.parse(up.stdout)).toMatchObject({ reason: 'path_too_long', left: 'nothing' });
    expect(existsSync(lab.home)).toBe(false);
  });
});

/** Ten unrelated keys would exhaust the server's authentication attempts. */
function startAgent(folder: string): { readonly [name: string]: string } {
  const answer = execFileSync('ssh-agent', ['-s'], { encoding: 'utf8' });
  const found = [...answer.matchAll(/(SSH_\w+)=([^;]+);/gu)].map(([, name, value]) => [name ?? '', value ?? '']);
  const agent = Object.fromEntries(found) as { readonly [name: string]: string };
  for (let at = 0; at < 10; at += 1) {
    const file = join(folder, `key-${at}`);
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', file]);
    spawnSync('ssh-add', ['-q', file], { env: { ...process.env, ...agent } });
  }
  return agent;
}

/** A hard link shares the read-only mode of the cached file. Its directory keeps it private. */
function isBaseImage([path, mode]: readonly string[]): boolean {
  return path.startsWith('bases/') && mode === 'f444';
}
