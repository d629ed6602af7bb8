// Reports the vaults that a run would open, and the sources of their passwords.
import type { Location, ProjectFiles } from '../files.ts';
import type { Reporter } from '../findings.ts';
import type { ProjectSurvey } from './survey.ts';

const header = '$ANSIBLE_VAULT;';
/** Only a task opens these files of a role. */
const openedOnDemand = /\/roles\/[^/]+\/(?:files\/|templates\/|(?:vars|defaults)\/(?!main\b))/u;

export function checkVaults(project: ProjectSurvey, report: Reporter): void {
  const { files, config, hasOverrides, isRehearsal } = project;
  const vaults = findVaults(project);
  const password = config.hasVaultPassword
    ? 'gives the nodes its real secrets'
    : 'needs a password, as from --ask-vault-pass';
  const effect = isRehearsal ? 'is decrypted only if vm_ansible.real_vaults lists the file' : password;
  for (const at of vaults)
    report[isRehearsal ? 'behavior' : 'note'](
      'secret',
      'vault',
      at,
      `${effect}. To use test values, replace the file with vm_ansible.overrides`,
    );
  // With overrides, a run tolerates a missing password, but still runs a password script.
  const needsPassword = !hasOverrides || vaults.length > 0;
  for (const file of config.vaultPasswordFiles) {
    if (needsPassword && files.inspect(file) === null)
      report.behavior(
        'secret',
        'vault_password_file',
        { file, line: 0 },
        'the file does not exist. Create it, set ANSIBLE_VAULT_PASSWORD_FILE, or replace every vault with vm_ansible.overrides',
      );
    else if (startsWith(files, file, '#!'))
      report.behavior(
        'local_task',
        'vault password script',
        { file, line: 0 },
        'runs on this computer, and may ask a real secret store. Read it, set ANSIBLE_VAULT_PASSWORD_FILE, or replace the script with a plain file in vm_ansible.overrides',
      );
  }
}

/** The first encrypted line of each file. */
export function findVaults(project: ProjectSurvey): readonly Location[] {
  const { lines, tasks } = project.searched;
  const isRun = (path: string): boolean => project.playbooks.includes(path) || tasks.some(({ at }) => at.file === path);
  // Ansible loads the variables of every play in a playbook, even if the play matches no host.
  const loaded = project.readPlays(project.allPlaybooks.filter(isRun)).lines.map(({ at }) => at);
  const vaults = new Map<string, Location>();
  for (const { text, at } of lines) if (text.includes(header) && !vaults.has(at.file)) vaults.set(at.file, at);
  for (const file of new Set([...loaded, ...project.problems].map((at) => at.file)))
    if (!openedOnDemand.test(file) && startsWith(project.files, file, header)) vaults.set(file, { file, line: 1 });
  return [...vaults.values()];
}

function startsWith(files: ProjectFiles, path: string, start: string): boolean {
  const file = files.inspect(path);
  return file?.kind === 'file' && file.text.startsWith(start);
}
