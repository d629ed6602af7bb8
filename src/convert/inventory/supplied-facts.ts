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
      const stem = `${portablePath(files, root, mirror)}/${hosts.length === 1 ? hosts.join('') : '<host>'}`;
      const hasOwnFiles = hosts.some((host) => findVarsFiles(files, original, host).length > 0);
      const [existing] = hosts.length === 1 ? findVarsFiles(files, mirror, hosts.join('')) : [];
      // A new override must not replace a file of the project, which may have other variables.
      const created = hasOwnFiles ? `${stem}/facts.yml` : `${stem}.yml`;
      return `${setup}put ansible_facts: {...} in ${existing === undefined ? created : portablePath(files, root, existing.file)}`;
    },
  };
}
