// What `init dev` knows about the build tools of a checkout.

/** A directory that a tool fills, beside a project file. */
interface ToolDirectory {
  readonly files: readonly string[];
  readonly directory: string;
  /** A project inside another of its kind uses the outer directory, unless it has one of these files. */
  readonly rootFiles?: readonly string[];
  readonly cleanStep?: CleanStep;
}

/** For a tool whose `clean` deletes the directory itself, which is impossible for a mount point. */
export interface CleanStep {
  readonly name: string;
  readonly purpose: string;
  readonly lines: readonly string[];
  /** The step receives the tool's entries of `guest_dirs` as arguments. */
  readonly takesDirectories?: true;
}

/** Cargo has no option that keeps its directory. It reads /.cargo from any directory, and with any CARGO_HOME. */
const cargoStep: CleanStep = {
  name: 'cargo',
  purpose: 'builds in ~/.cache/target, which cargo clean can delete, and links to it',
  lines: [
    'sudo mkdir -p /.cargo',
    'echo "build.target-dir = \'$HOME/.cache/target\'" | sudo tee /.cargo/config.toml',
    'for dir; do   # only where the node has its own directory',
    '  [ "$(stat -c %d "/src/$dir")" = "$(stat -c %d /src)" ] || ln -sf ~/.cache/target/{debug,release,doc} "/src/$dir"',
    'done',
  ],
  takesDirectories: true,
};

const mavenStep: CleanStep = {
  name: 'maven',
  purpose: 'mvn clean empties target, and only warns that it stays',
  lines: ['echo \'MAVEN_OPTS="$MAVEN_OPTS -Dmaven.clean.failOnError=false"\' >>~/.mavenrc'],
};

const gradleStep: CleanStep = {
  name: 'gradle',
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
const gradleFiles = ['build.gradle', 'build.gradle.kts', ...gradleSettings];

export const toolDirectories: readonly ToolDirectory[] = [
  { files: ['package.json'], directory: 'node_modules' },
  { files: ['pyproject.toml', 'requirements.txt', 'setup.py', 'Pipfile'], directory: '.venv' },
  { files: ['Cargo.toml'], directory: 'target', rootFiles: ['Cargo.lock'], cleanStep: cargoStep },
  { files: ['Gemfile'], directory: 'vendor/bundle' },
  { files: ['composer.json'], directory: 'vendor' },
  { files: ['pom.xml'], directory: 'target', cleanStep: mavenStep },
  { files: gradleFiles, directory: 'build', cleanStep: gradleStep },
  { files: gradleFiles, directory: '.gradle', rootFiles: gradleSettings },
  { files: ['mix.exs'], directory: '_build', rootFiles: ['mix.lock'] },
  { files: ['mix.exs'], directory: 'deps', rootFiles: ['mix.lock'] },
];

/** A candidate for `guest_dirs`. */
export interface FoundDirectory {
  /** Relative to the checkout. */
  readonly path: string;
  readonly cleanStep?: CleanStep | undefined;
}
