// The files and directories that steps send to a guest or read on the host.
import type { CopyOptions, Provisioning, ProvisionStep, StepAction } from './model.ts';

export interface FileTree extends CopyOptions {
  /** Names the step in errors. */
  readonly subject: string;
  readonly path: string;
  /**
   * - `contents`: a directory without its own name and mode.
   * - `project`: likewise, and without version control data and installed packages.
   * - `input`: a file or directory that Ansible reads on the host. Links are followed, and any size is allowed.
   */
  readonly source: 'file' | 'directory' | 'contents' | 'project' | 'input';
  /** Absolute paths to leave out. */
  readonly excluded: readonly string[];
  /** Absolute paths of files that hold secrets. The parts of the tree do not cover their data. */
  readonly secretFiles?: readonly string[];
  /** Restricts the top directory to these names, which need not exist. */
  readonly only?: readonly string[];
}

/** The files that a step sends to a guest. Null if it sends none. */
export function sentTree({ inventory, excluded }: Provisioning, { name, action }: ProvisionStep): FileTree | null {
  const subject = `step ${name}`;
  if (action.kind === 'copy')
    return { subject, path: action.path, source: action.source, excluded, ...copyOptions(action) };
  return runsOnControl({ action }) ? { subject, path: inventory.directory, source: 'project', excluded } : null;
}

export function copyOptions({ exclude, fileMode, owner }: CopyOptions): CopyOptions {
  return {
    ...(exclude && { exclude }),
    ...(fileMode !== undefined && { fileMode }),
    ...(owner !== undefined && { owner }),
  };
}

export function runsOnControl({ action }: { readonly action: ProvisionStep['action'] | StepAction }): boolean {
  return action.kind === 'playbook' && action.runOn === 'control';
}

/** How a `copy` treats a directory that is written as `path`. */
export function directorySource(path: string): 'directory' | 'contents' {
  return /(?:^\.|\/\.?)$/u.test(path) ? 'contents' : 'directory';
}
