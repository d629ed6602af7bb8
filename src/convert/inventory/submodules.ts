// Reports the Git submodules that a checkout lacks. Ansible runs an empty role without an error.
import { posix } from 'node:path';
import { isBelow } from '../../core/base/paths.ts';
import type { ProjectFiles } from '../files.ts';
import type { Reporter } from '../findings.ts';

export function checkSubmodules(files: ProjectFiles, report: Reporter): void {
  let repository = files.root;
  while (files.inspect(posix.join(repository, '.git')) === null) {
    if (repository === '/') return;
    repository = posix.dirname(repository);
  }
  const list = files.inspect(posix.join(repository, '.gitmodules'));
  if (list?.kind !== 'file') return;
  for (const [, path = ''] of list.text.matchAll(/^\s*path\s*=\s*"?(.*?)"?\s*$/gmu)) {
    const file = posix.join(repository, path);
    if (!isBelow(file, files.root) || files.list(file).length > 0) continue;
    report.note(
      'script',
      'submodule',
      { file, line: 0 },
      'is empty, so a run lacks its roles and files. Run git submodule update --init, or supply the files with vm_ansible.overrides',
    );
  }
}
