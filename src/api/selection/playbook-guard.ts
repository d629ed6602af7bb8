// Keeps the playbooks of one project away from the lab of another.
import { dirname } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { ManifestLocation } from '../../core/manifest/loaded.ts';
import type { OperationContext } from '../context.ts';
import type { SelectedLab } from '../environment.ts';
import { readHistory } from './ownership.ts';
import { ownershipOf } from './select-lab.ts';

/** Also refuses a directory outside every project. The connection of a remote lab must be open. */
export async function requireOwnProject(
  lab: SelectedLab,
  location: ManifestLocation & Pick<OperationContext, 'env' | 'remote'>,
): Promise<Result<void>> {
  const { name, project, selectedBy } = lab;
  if (selectedBy !== 'directory' || name === null || project === null) return ok(undefined);
  const { cwd, file, remote } = location;
  const readEvidence = remote && (async () => ({ history: await readHistory(remote, null), data: null }));
  for (const start of file === null ? [cwd] : [dirname(file), cwd]) {
    const ownership = await ownershipOf(lab, location, { cwd: start, manifest: null }, readEvidence);
    if (ownership.kind === 'owner' || (ownership.kind === 'checkout' && ownership.directory === project))
      return ok(undefined);
  }
  const problem = `lab ${name} belongs to ${project}. To create a lab for this project, run "paddock up --lab .". To use lab ${name} from here, set PADDOCK_LAB=${name}`;
  return fail(failure('usage_error', { problem }));
}
