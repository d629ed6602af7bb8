// Shows that an installation of Paddock boots a node, and that Git finds and runs its remote helper.
import { join } from 'node:path';
import { expect } from 'vitest';
import { installStagedGit, stageHostGit } from '../shares/host-git.ts';

/**
 * Creates the project `~/shop`, and leaves its node running. `shell` runs a script with `sh -e` as the user whose home
 * directory the test sees at `home`, and returns its output. `image` names the mini image.
 */
export async function expectFetchFromNode(home: string, image: string, shell: (script: string) => Promise<string>) {
  stageHostGit(join(home, 'git-tools'));
  await shell(`git config --global user.name Tester; git config --global user.email tester@example.test
    git init -q ~/shop; cd ~/shop; git commit -q --allow-empty -m First
    paddock init dev --private --image ${image} --cpu 1 --mem 1GiB
    sed -i /vm_packages:/d paddock.yml
    paddock up
    paddock cp -r ~/git-tools dev:/tmp/git-tools
    paddock exec -- sudo sh -ec '${installStagedGit}'
    paddock exec -- sh -ec 'hostname >result; git add result; git commit -qm Result'`);
  const result = await shell('cd ~/shop; git fetch -q paddock::shop HEAD:result; git show result:result');
  expect(result.trim()).toBe('dev');
}
