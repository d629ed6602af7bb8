// Finds the project files of a checkout, and the directories that their tools fill.
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { compareText } from '../../core/base/text.ts';
import {
  type FoundDirectory,
  type ProjectFile,
  projectsUsing,
  toolDirectories,
} from '../../core/manifest/project-tools.ts';
import { findGuestDirProblem } from '../../core/manifest/share-fields.ts';
import { isFilePath } from '../../core/manifest/value-readers.ts';
import { readSmallFile } from '../git/files.ts';
import { gitLines } from '../git/run.ts';
import { inspectShare } from './shared-directory.ts';

/** Project files below these belong to dependencies or to test data. */
const foreignDirectory = /(?:^|\/)(?:node_modules|\.?venv|vendor|_*fixtures_*|testdata)\//u;
const maxProjectDepth = 4;
const maxCandidates = 200;

/** Reads the files of these names that Git does not ignore. Without Git, only the top directory counts. */
export function findProjectFiles(checkout: string, names: readonly string[]): readonly ProjectFile[] {
  const patterns = [...new Set(names)].map((name) => `*/${name}`);
  const list = (...options: string[]): readonly string[] =>
    gitLines(checkout, ['-c', 'core.quotePath=false', 'ls-files', ...options, '--', ...patterns]);
  const nested = [...list('--recurse-submodules'), ...list('--others', '--exclude-standard')];
  const own = nested.filter((file) => !foreignDirectory.test(file) && depthOf(file) <= maxProjectDepth);
  return readProjectFiles(checkout, [...names, ...own]);
}

export function readProjectFiles(checkout: string, paths: readonly string[]): readonly ProjectFile[] {
  const existing = [...new Set(paths)].filter((path) => existsSync(join(checkout, path)));
  return existing.map((path) => ({ path, text: readSmallFile(join(checkout, path)).toString() }));
}

/** The build and dependency directories that the project files imply, relative to the checkout and shallowest first. */
export async function findDependencyDirectories(
  checkout: string,
  projectFiles: readonly ProjectFile[],
): Promise<readonly FoundDirectory[]> {
  const has = (...parts: string[]): boolean => existsSync(join(checkout, ...parts));
  const candidates: FoundDirectory[] = [];
  for (const tool of toolDirectories) {
    const { directory, rootFiles, step } = tool;
    const projects = projectsUsing(tool, projectFiles);
    for (const project of projects) {
      const path = join(project, directory);
      const isMember = rootFiles?.every((file) => !has(project, file)) === true && isInside(project, projects);
      // Go takes any directory named vendor for its own, and fails if that lacks its modules.
      const breaksGo = directory.startsWith('vendor') && (has(project, 'go.mod') || has(project, 'go.work'));
      const isValid = isFilePath(path) && !path.startsWith('~') && findGuestDirProblem(path) === null;
      if (isValid && !isMember && !breaksGo) candidates.push({ path, step });
    }
  }
  candidates.sort((a, b) => depthOf(a.path) - depthOf(b.path) || compareText(a.path, b.path));
  const shallowest = candidates.slice(0, maxCandidates);
  const { blocked } = await inspectShare(
    checkout,
    shallowest.map(({ path }) => path),
  );
  return shallowest.filter(({ path }) => blocked.every(({ entry }) => entry !== path));
}

function isInside(path: string, directories: ReadonlySet<string>): boolean {
  return path !== '.' && (directories.has(dirname(path)) || isInside(dirname(path), directories));
}

function depthOf(path: string): number {
  return path.split('/').length - 1;
}
