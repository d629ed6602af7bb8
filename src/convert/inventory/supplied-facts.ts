// Locates the overrides that supply the facts of the hosts without a node.
import { posix } from 'node:path';
import { findVarsFiles, isWithin, portablePath, resolvePath } from '../files.ts';
import type { ProjectSurvey } from './survey.ts';
import { YamlSource } from './yaml.ts';

export interface FactSources {
  /** Whether a host without a node gets the facts that the inventory states. */
  readonly hasStatedFacts: boolean;
  readonly manifest: string;
  /** The value of `vm_ansible.overrides`. */
  readonly overrides: string | undefined;
}

interface SuppliedFacts {
  readonly has: (host: string) => boolean;
  /** Says how to supply the facts of these hosts. */
  readonly advise: (hosts: readonly string[]) => string;
}

const suggestedOverrides = 'lab/';

export function findSuppliedFacts(
  { files, sources }: ProjectSurvey,
  { manifest, overrides }: FactSources,
): SuppliedFacts {
  const root = posix.dirname(manifest);
  // The overrides mirror only the manifest's directory.
  const directory =
    sources
      .map((path) => (files.inspect(path)?.kind === 'directory' ? path : posix.dirname(path)))
      .find((path) => isWithin([root], path)) ?? root;
  const original = posix.join(directory, 'host_vars');
  const mirror = posix.join(resolvePath(files, root, overrides ?? suggestedOverrides), posix.relative(root, original));
  return {
    has: (host) =>
      overrides !== undefined &&
      findVarsFiles(files, mirror, host).some(({ file, text }) => {
        const yaml = new YamlSource(text, file);
        return 'ansible_facts' in yaml.variables(yaml.root);
      }),
    advise(hosts) {
      const setup = overrides === undefined ? `set vm_ansible.overrides: ${suggestedOverrides} and ` : '';
      const file = `${portablePath(files, root, mirror)}/${hosts.length === 1 ? hosts.join('') : '<host>'}.yml`;
      const replacesFile = hosts.some((host) => files.inspect(posix.join(original, `${host}.yml`)) !== null);
      const caution = replacesFile ? ". That file replaces the project's own, so start from a copy" : '';
      return `${setup}put ansible_facts: {...} in ${file}${caution}`;
    },
  };
}
