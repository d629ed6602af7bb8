// The steps that `init dev` writes for build tools.
/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openLab } from '../../../lab/open-lab.ts';
import { writeProject } from '../../../lab/provision/ansible-project.ts';

/** As `init dev` wrote it in 0.10 and 0.11, except that it also works where /src is a link. */
const releasedCargoStep = `
      - name: cargo
        args: [my tool/target, target]
        run: |
          sudo mkdir -p /.cargo
          echo "build.target-dir = '$HOME/.cache/target'" | sudo tee /.cargo/config.toml
          for dir; do   # only where the node has its own directory
            [ "$(stat -c %d "/src/$dir")" = "$(stat -c %d /src/.)" ] || ln -sf ~/.cache/target/{debug,release,doc} "/src/$dir"
          done`;

test("the node's build output has its usual path, and never meets the host's", async () => {
  const opened = openLab({ manifest: '', ordinaryUser: true });
  onTestFinished(() => opened.close());
  rmSync(opened.manifest);
  const cwd = join(opened.folder, 'shop');
  const files = [
    'Cargo.toml',
    'target/debug/host',
    'my tool/Cargo.toml',
    'my tool/Cargo.lock',
    'Gemfile',
    'a/pom.xml',
    'b/build.gradle',
  ];
  writeProject(cwd, Object.fromEntries([...files, '.gitignore'].map((name) => [name, 'target\n'])));
  execFileSync('sh', ['-c', `git init -q && chown -R ${opened.uid}:${opened.gid} .`], { cwd });
  const lab = opened.with({ cwd, trim: true, errexit: true });
  await lab.check('init dev --image local-mini');
  await lab.check('up');
  await lab.check('plan --exit-code');

  expect(await lab.guest('dev', 'test ! -e /.cargo; touch target/guest; ls target; ls "my tool/target"')).toBe('guest');
  expect(await lab.guest('dev', 'sed "s|$HOME|~|" ~/.bundle/config')).toBe('BUNDLE_PATH: ~/.bundle/gems');
  expect(readdirSync(join(cwd, 'target'), { recursive: true })).toEqual(['debug', 'debug/host']);
  expect(await lab.guest('dev', 'MAVEN_OPTS=own; . ~/.mavenrc; echo $MAVEN_OPTS; ls ~/.gradle/init.d')).toBe(
    'own -Dmaven.clean.failOnError=false\npaddock.gradle',
  );
  expect(await lab.guest('dev', 'id -u')).toBe(String(lab.uid));
  expect(await lab.run('exec -- cargo')).toMatchObject({ exit: 127, stderr: expect.stringContaining('vm_packages') });

  const manifest = join(cwd, 'paddock.yml');
  const current = readFileSync(manifest, 'utf8');
  writeFileSync(
    manifest,
    current.replace('vm_provision:', () => `vm_provision:${releasedCargoStep}`),
  );
  await lab.check('up');
  const leftovers =
    'grep . /.cargo/config.toml | wc -l; find target/ "my tool/target/" -type l | wc -l; ls target/guest';
  await lab.guest('dev', 'echo "net.offline = true" | sudo tee -a /.cargo/config.toml');
  expect(await lab.guest('dev', leftovers)).toBe('2\n6\ntarget/guest');
  writeFileSync(manifest, current);
  const [, repair] = /paddock (provision .*)/u.exec((await lab.run('up')).stderr);
  await lab.check(repair);
  expect(await lab.guest('dev', leftovers)).toBe('1\n0\ntarget/guest');
  for (const line of ['up', 'plan --exit-code']) expect(JSON.stringify(await lab.check(line))).not.toContain('cargo');
});
