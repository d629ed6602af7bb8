// What `init dev` knows about the build tools of a checkout.
import { posix } from 'node:path';
import { guestDirPaths, type NodeSpec } from '../spec/spec.ts';

/** A directory that a tool fills, beside a project file. */
interface ToolDirectory {
  readonly files: readonly string[];
  readonly directory: string;
  /** The file must match this. Only the tools that need shared mmap in their directory have a pattern. */
  readonly mentions?: RegExp;
  /** A project inside another of its kind uses the outer directory, unless it has one of these files. */
  readonly rootFiles?: readonly string[];
  readonly step?: ToolStep;
}

/** A step that a tool needs in the node. */
export interface ToolStep {
  readonly name: string;
  readonly purpose: string;
  readonly lines: readonly string[];
  /** The step is needed only where the tool's directory is a mount point. */
  readonly isForMountPoint?: true;
}

export const dockerStep: ToolStep = {
  name: 'docker',
  purpose: 'the login user can use Docker without sudo',
  lines: ['sudo usermod -aG docker "$(id -un)"'],
};

/** Bundler's default is a directory of root. With vendor/bundle, a worktree inside the checkout would put gems on the host. */
const bundlerStep: ToolStep = {
  name: 'bundler',
  purpose: 'bundle install needs no root',
  lines: ['mkdir -p ~/.bundle && echo "BUNDLE_PATH: $HOME/.bundle/gems" >>~/.bundle/config'],
};

/** The `clean` of Maven and Gradle deletes the directory itself, which is impossible for a mount point. */
const mavenStep: ToolStep = {
  name: 'maven',
  isForMountPoint: true,
  purpose: 'mvn clean empties target, and only warns that it stays',
  lines: ['echo \'MAVEN_OPTS="$MAVEN_OPTS -Dmaven.clean.failOnError=false"\' >>~/.mavenrc'],
};

const gradleStep: ToolStep = {
  name: 'gradle',
  isForMountPoint: true,
  purpose: 'gradle clean empties build, and leaves the directory',
  lines: [
    "mkdir -p ~/.gradle/init.d && cat >~/.gradle/init.d/paddock.gradle <<'END'",
    'gradle.beforeProject { it.tasks.withType(Delete).configureEach { task -> task.doFirst {',
    "  task.delete = task.targetFiles.collectMany { it.name == 'build' && it.directory ? it.listFiles().toList() : [it] }",
    '} } }',
    'END',
  ],
};

const gradleSettings = ['settings.gradle', 'settings.gradle.kts'];
export const gradleFiles = ['build.gradle', 'build.gradle.kts', ...gradleSettings];
export const pythonFiles = ['pyproject.toml', 'requirements.txt', 'setup.py', 'Pipfile'];
const mypyFiles = ['mypy.ini', '.mypy.ini', 'setup.cfg', 'tox.ini', 'requirements-dev.txt', '.pre-commit-config.yaml'];

/** Rails keeps its SQLite databases and its uploads here. */
export const databaseDirectory = 'storage';

export const toolDirectories: readonly ToolDirectory[] = [
  { files: ['package.json'], directory: 'node_modules' },
  { files: pythonFiles, directory: '.venv' },
  { files: ['Cargo.toml'], directory: 'target', rootFiles: ['Cargo.lock'] },
  { files: ['Gemfile'], directory: 'vendor/bundle', step: bundlerStep },
  { files: ['composer.json'], directory: 'vendor' },
  { files: ['pom.xml'], directory: 'target', step: mavenStep },
  { files: gradleFiles, directory: 'build', step: gradleStep },
  { files: gradleFiles, directory: '.gradle', rootFiles: gradleSettings },
  { files: ['mix.exs'], directory: '_build', rootFiles: ['mix.lock'] },
  { files: ['mix.exs'], directory: 'deps', rootFiles: ['mix.lock'] },
  { files: ['config/database.yml'], directory: databaseDirectory, mentions: /^[^#\n]*\bstorage\/.*\.sqlite/mu },
  { files: [...pythonFiles, ...mypyFiles], directory: '.mypy_cache', mentions: /\bmypy\b/u },
  { files: ['package.json'], directory: '.parcel-cache', mentions: /"parcel"\s*:/u },
  { files: ['package.json'], directory: '.next', mentions: /"next"\s*:/u },
];

/** The directories, relative to the checkout, whose files show that they use the tool. */
export function projectsUsing({ files, mentions }: ToolDirectory, found: readonly ProjectFile[]): ReadonlySet<string> {
  const projects = new Set<string>();
  for (const { path, text } of found) {
    const name = files.find((file) => `/${path}`.endsWith(`/${file}`));
    if (name !== undefined && mentions?.test(text) !== false)
      projects.add(posix.join(path.slice(0, -name.length), '.'));
  }
  return projects;
}

/** The guest paths of the `guest_dirs` that no tool is known to fill again. They can hold the only copy of a database. */
export function dataDirectories({ shares }: Pick<NodeSpec, 'shares'>): readonly string[] {
  const rebuilt = toolDirectories.filter(({ directory }) => directory !== databaseDirectory);
  return guestDirPaths(shares).filter((path) => rebuilt.every(({ directory }) => !path.endsWith(`/${directory}`)));
}

/** A candidate for `guest_dirs`. */
export interface FoundDirectory {
  /** Relative to the checkout. */
  readonly path: string;
  readonly step?: ToolStep | undefined;
}

export interface ProjectFile {
  /** Relative to the checkout. */
  readonly path: string;
  readonly text: string;
}
