/** @module-tag root */
// The host and one open guest session take turns in a checkout with the manifest of `init dev`. The right results are
// those of the same lines on the host alone.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parseDocument } from 'yaml';
import { asUser } from '../../lab/hosts/test-host.ts';
import { buildChangedMini, fullKernel } from '../../lab/images/build-changed-mini.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { mixedOperations, type Scenario, stagingOperations } from '../../lab/shares/checkout-operations.ts';
import { installHostGit, pathWithGit } from '../../lab/shares/host-git.ts';
import {
  expectBothStaged,
  gitEnvironment,
  openGuestShell,
  openHostShell,
  type Shell,
} from '../../lab/shares/open-shells.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { seed } from '../../setup/sampling.ts';

const count = 60;
const timeout = 60 * 60_000;
const user = { manifest: '', ordinaryUser: true, groupId: 1800 };

const createRepository = (path: string) => `git init -qb main ${path}; (cd ${path}; git config maintenance.auto false
  printf '%s\\n' node_modules paddock.yml spare nested .trees >.gitignore; echo {} >package.json
  git add -A; git commit -qm first)`;
/** Each script creates the project `shop`. `checkouts` are the working trees in it. */
const layouts = {
  plain: { script: createRepository('shop'), checkouts: ['.'] },
  nesting: {
    script: `${createRepository('shop')}; ${createRepository('shop/nested')}; git -C shop worktree add -q .trees/fix`,
    checkouts: ['.', 'nested', '.trees/fix'],
  },
};

interface Variant {
  readonly name: string;
  readonly qemu10?: boolean;
  /** Fields to add to the generated share. */
  readonly share?: { readonly transport?: '9p'; readonly cache?: true };
  readonly layout?: keyof typeof layouts;
}

const variants: readonly Variant[] = [
  { name: "QEMU 7.2's virtiofsd" },
  { name: 'virtiofsd 1.13', qemu10: true },
  { name: '9p', share: { transport: '9p' } },
  { name: 'a cached share, with nested checkouts', qemu10: true, share: { cache: true }, layout: 'nesting' },
];

withRealQemu(() => {
  describe.each(variants.map((each) => [each.name, each]))('a checkout on %s', { timeout }, (_, variant) => {
    const { qemu10, share = {} } = variant;
    const { script, checkouts } = layouts[variant.layout ?? 'plain'];
    let lab: Lab;
    let project = '';
    const openShells = () => [openHostShell(lab, project), openGuestShell(lab, 'dev')];
    /** The earlier tests leave changes behind. */
    const openCleanHostShell = async () => {
      const host = openHostShell(lab, project);
      await host.check('git reset -q --hard; git clean -fdq');
      return host;
    };

    beforeAll(async () => {
      lab = openLab({ ...user, qemu10, isolateNetwork: true });
      const is9p = share.transport === '9p';
      const images = is9p && (await buildChangedMini(lab, { name: 'whole', changes: fullKernel }));
      project = createProject(lab, script);
      const path = pathWithGit(join(lab.folder, 'git'));
      const env = { ...images, PATH: path, PADDOCK_HOME: undefined };
      lab = lab.with({ cwd: project, env });
      await lab.check(['init', 'dev', '--image', is9p ? 'local-whole' : 'local-mini']);
      const manifest = parseDocument(readFileSync(join(project, 'paddock.yml'), 'utf8'));
      for (const [key, value] of Object.entries(share))
        manifest.setIn(['all', 'hosts', '10.10.10.10', 'vm_shares', 0, key], value);
      writeFileSync(join(project, 'paddock.yml'), String(manifest));
      await lab.check('up');
      await installHostGit(lab, 'dev');
    }, timeout);
    afterAll(() => lab.close());

    test(`${count} alternating operations give the results of the host alone`, async () => {
      const scenario = share.cache ? stagingOperations(seed, count, checkouts) : mixedOperations(seed, count);
      const reference = await runOnHost(lab, script, scenario);
      const host = openHostShell(lab, project);
      await host.check(scenario.setup);
      const guest = openGuestShell(lab, 'dev');
      expect(await guest.check('pwd')).toBe(`${project}\n`);

      for (const [index, line] of scenario.lines.entries()) {
        // Editors open /src, where Git must still record the host's path.
        const result = await runLine(
          index % 2 === 0 ? host : guest,
          project,
          index % 4 === 3 ? `cd /src; ${line}` : line,
        );
        expect(result, lastLines(scenario, index)).toEqual(reference.results[index]);
      }
      expect(await summarize(host, project, scenario)).toBe(reference.summary);
    });

    test("a repair from /src keeps the host's records of its worktrees", async () => {
      const host = openHostShell(lab, project);
      await host.check('git worktree add --detach .trees/repaired; git worktree add --detach ../outside');
      const readRecords = () => host.check('git worktree list --porcelain; cat .trees/repaired/.git ../outside/.git');
      const records = await readRecords();
      // Git ends with an error, because it cannot write the placeholder of the worktree outside the share.
      const { output } = await openGuestShell(lab, 'dev').run('cd /src/.trees/repaired && git worktree repair');
      expect(output).toContain('Permission denied');
      expect(await readRecords()).toBe(records);
    });

    test('a guest that polls the repository commits on top of the host', async () => {
      const [host, guest] = openShells();
      for (const checkout of checkouts) {
        await host.check(`git -C ${checkout} reset -q`);
        await Promise.all([
          guest.check(`cd ${checkout}; until [ -e go ]; do git log -1 >/dev/null; : >ready; done
            git commit --allow-empty -m guest`),
          host.check(`cd ${checkout}; until [ -e ready ]; do sleep 0.1; done
            git commit --allow-empty -m host; touch go`),
        ]);
        expect.soft(await host.check(`git -C ${checkout} log --format=%s -2`), checkout).toBe('guest\nhost\n');
      }
    });

    test("the guest keeps the host's staged file", async () => {
      const [host, guest] = openShells();
      for (const checkout of checkouts) await expectBothStaged(host, guest, checkout);
    });

    test('the guest commits a file that was replaced by one of equal size and time', async () => {
      const host = await openCleanHostShell();
      await host.check(`echo port=1111 >dev.conf; echo port=2222 >new.conf; touch -r dev.conf new.conf; sleep 2
        git add -A; git commit -m conf; mv new.conf dev.conf`);
      await lab.check('exec -- git -c user.name=Test -c user.email=test@example.invalid commit -am swap');
      expect(await host.check('git show HEAD:dev.conf')).toBe('port=2222\n');
    });

    test('the guest does not overwrite an edit that has kept the size and the time', async () => {
      const host = await openCleanHostShell();
      await host.check(`echo 1.2.2 >version; git add version; git commit -m older; git branch other
        echo 1.2.3 >version; echo 1.2.4 >edited; touch -r version edited; sleep 2
        git commit -am newer; cp -p edited version`);
      expect(await lab.run('exec -- git checkout other')).toMatchObject({ exit: 1 });
      expect(readFileSync(join(project, 'version'), 'utf8')).toBe('1.2.4\n');
    });
  });
});

/** Runs the script of a layout in a new directory, and returns the path of its project. */
function createProject(lab: Lab, script: string): string {
  const [program, ...words] = asUser(lab.uid, lab.gid);
  const inNewDirectory = `umask 022; cd "$(mktemp -d "$HOME/work.XXXXXX")"; ${script}; echo "$PWD/shop"`;
  const env = { PATH: '/usr/bin:/bin', HOME: lab.folder, ...gitEnvironment };
  return execFileSync(program, [...words, 'sh', '-ec', inNewDirectory], { cwd: '/', env, encoding: 'utf8' }).trim();
}

async function runOnHost(lab: Lab, layout: string, scenario: Scenario) {
  const project = createProject(lab, layout);
  const host = openHostShell(lab, project);
  await host.check(scenario.setup);
  const results = [];
  for (const line of scenario.lines) results.push(await runLine(host, project, line));
  return { results, summary: await summarize(host, project, scenario) };
}

async function summarize(host: Shell, project: string, { summary }: Scenario): Promise<string> {
  return withoutPath(await host.check(summary), project);
}

async function runLine(shell: Shell, project: string, line: string) {
  const { status, output } = await shell.run(line);
  return { status, output: withoutPath(output, project) };
}

/** Each project has its own parent directory. */
function withoutPath(output: string, project: string): string {
  return output.replaceAll(dirname(project), 'PARENT');
}

function lastLines({ lines }: Scenario, last: number): string {
  const numbered = lines.map(
    (line, index) => `${index} ${['host', 'guest', 'host', 'guest in /src'][index % 4]}: ${line}`,
  );
  return `PADDOCK_TEST_SEED=${seed}\n${numbered.slice(Math.max(0, last - 9), last + 1).join('\n')}\n`;
}
