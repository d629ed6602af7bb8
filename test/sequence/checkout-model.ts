// Who owns each lab. The model knows each directory as an object that follows its moves, and learns of labs from their
// disk files and their state. It never reads the registry or the history, on which Paddock bases its decision.
import { dirname } from 'node:path';
import { isAtOrBelow, type Selection, type Workspace } from './workspace.ts';

/** A null path means that the directory was deleted. */
interface Directory {
  path: string | null;
}

interface Lab {
  /** The project, and the clones that have taken its path. Empty if the model cannot know it, as after an import. */
  readonly owners: Set<Directory>;
  /** Every path that an owner has had. */
  readonly paths: Set<string>;
  readonly repository: string | null;
  /** The rule gives the lab to two directories, or depends on a worktree whose repository may be gone. */
  isDisputed: boolean;
  /** The directory of the applied `workdir` share. */
  share: Directory | null;
}

export class CheckoutModel {
  readonly labs = new Map<string, Lab>();
  #directories: Directory[] = [];

  constructor(workspace: Workspace) {
    this.workspace = workspace;
    workspace.onMove = (from, to) => {
      for (const each of this.#directories.filter(({ path }) => isAtOrBelow(path, from)))
        each.path = to === null ? null : each.path.replace(from, to);
      this.#directories = this.#directories.filter(({ path }) => path !== null);
    };
  }

  /** Null outside every project. */
  projectOf(path: string): Directory | null {
    const root = this.workspace.findUp(path, 'paddock.yml', 'Vagrantfile', '.git');
    return root === undefined ? null : this.#directoryAt(root);
  }

  hasWorkdir({ path }: Directory): boolean {
    return this.workspace.has(`${path}/paddock.yml`) && this.workspace.read(`${path}/paddock.yml`).includes('workdir');
  }

  /** A null `path` records a lab of an unknown project. */
  assign(name: string, path: string | null): void {
    this.labs.set(name, {
      owners: new Set(path === null ? [] : [this.#directoryAt(path)]),
      paths: new Set(path === null ? [] : [path]),
      repository: path === null ? null : this.workspace.repositoryOf(path),
      isDisputed: false,
      share: this.labs.get(name)?.share ?? null,
    });
  }

  copy(name: string, source: string | null): void {
    const lab = this.labs.get(source);
    if (lab === undefined) return this.assign(name, null);
    this.labs.set(name, { ...lab, owners: new Set(lab.owners), paths: new Set(lab.paths), share: null });
  }

  /** Call it after a change of directories. A checkout of the lab's repository at the lab's path keeps the lab. */
  followChange(): void {
    const { workspace } = this;
    for (const lab of this.labs.values()) {
      for (const { path } of lab.owners) if (path !== null) lab.paths.add(path);
      // Nothing records a clone that leaves the lab's path before its first command.
      lab.isDisputed ||= lab.owners.size > 1 && lab.paths.size > 1;
      for (const path of [...lab.paths].filter((each) => workspace.has(each))) {
        const heir = this.#directoryAt(path);
        if (lab.owners.has(heir) || lab.repository === null || workspace.repositoryOf(path) !== lab.repository)
          continue;
        lab.isDisputed ||= lab.paths.size > 1 || !workspace.isMainCheckout(workspace.findUp(path, '.git'));
        // For a lab without `workdir`, the bytes of the manifest decide.
        lab.isDisputed ||= lab.share === null;
        lab.owners.add(heir);
      }
    }
  }

  /** Learns from the labs that a command has filled or changed. */
  followCommand({ directory, file, home }: Selection, { command }, { before, after, changed }): void {
    for (const name of changed) {
      const hasData = after[name]?.data.length > 0;
      const isFilled = hasData && !(before[name]?.data.length > 0);
      // The empty default lab goes to the project that fills it. Any other lab stays with its project.
      if (isFilled && (name === 'default' || !this.labs.has(name))) {
        const project = this.projectOf(file === undefined ? directory : dirname(file));
        // Without a manifest of its own, the caller may have applied that of a parent or of the lab's earlier project.
        const isKnown = command === 'up' && home === undefined && this.workspace.has(`${project?.path}/paddock.yml`);
        this.assign(name, isKnown ? project.path : null);
      }
      const lab = this.labs.get(name);
      if (lab === undefined) continue;
      const [share, earlier] = [after, before].map((labs) => workdirOf(labs[name]));
      // A retained disk stays protected after its node has gone.
      if (!hasData || (share === undefined && nodesOf(after[name]).length > 0)) lab.share = null;
      else if (share !== undefined && (lab.share === null || share !== earlier))
        lab.share = this.#directoryAt(this.workspace.relative(share));
    }
  }

  /** True if the rule gives the lab to another project than this one. */
  isForeign(name: string, project: Directory | null): boolean {
    const lab = this.labs.get(name);
    if (project === null || lab === undefined || lab.owners.size === 0 || lab.owners.has(project)) return false;
    if (this.#isHomeLab(lab)) return this.workspace.findUp(project.path, '.git') !== undefined;
    if (this.workspace.has(`${project.path}/paddock.yml`)) return true;
    return ![lab.share, ...lab.owners].some((each) => each?.path && isAtOrBelow(project.path, each.path));
  }

  /** True for a checkout lab, and for the lab of the home directory. */
  isProtected(name: string): boolean {
    const lab = this.labs.get(name);
    return lab !== undefined && (lab.share !== null || this.#isHomeLab(lab));
  }

  /** True for the lab's project, and for a project without a manifest in its share, such as a submodule. */
  mustAdmit(name: string, project: Directory | null): boolean {
    const lab = this.labs.get(name);
    if (project === null || lab === undefined || lab.isDisputed || !this.isProtected(name)) return false;
    if (lab.owners.has(project)) return true;
    const isInShare = lab.paths.size === 1 && lab.owners.has(lab.share) && lab.share.path !== null;
    return isInShare && this.workspace.findUp(project.path, 'paddock.yml') === lab.share.path;
  }

  #isHomeLab({ owners }: Lab): boolean {
    return [...owners].some(({ path }) => path === '.');
  }

  #directoryAt(path: string): Directory {
    if (!this.#directories.some((each) => each.path === path)) this.#directories.push({ path });
    return this.#directories.find((each) => each.path === path);
  }
}

export const nodesOf = (lab) => Object.values(JSON.parse(lab?.state ?? '{}').nodes ?? {});

/** The applied definitions, and those that the instances were built from. */
export const definitionsOf = (lab) =>
  JSON.stringify([JSON.parse(lab?.state ?? '{}').lab?.applied, nodesOf(lab).map(({ spec }) => spec)]);

/** Every share of these manifests has `workdir`. */
const workdirOf = (lab): string | undefined => nodesOf(lab).flatMap(({ spec }) => spec.shares)[0]?.host;
