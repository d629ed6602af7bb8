// Writes the third-party notices for the packages that esbuild put into the bundles.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

const packagePattern = /^(?:.*\/)?node_modules\/(?:@[^/]+\/)?[^/]+/;
const noticeFilePattern = /^(licen[cs]e|copying|notice)([.-](?!.*\.[cm]?[jt]s$).*)?$/i;
/** Minification deletes these comments. Packages use them to credit code that they copied. */
const legalCommentPattern = /\/\*(?:!|[\s*]*(?:@license|Copyright))[\s\S]*?\*\//g;

/** Returns the text of the notices. Throws if a bundled package has no license information. */
export function renderNotices(root, metafiles) {
  const components = bundledPackages(root, metafiles).map((each) => ({ ...each, texts: readTexts(root, each) }));
  const unlicensed = components.filter(({ license, texts }) => ['', 'UNLICENSED'].includes(license) || texts === null);
  if (unlicensed.length > 0) {
    const names = unlicensed.map(({ title }) => title).join(', ');
    throw new Error(`bundled packages lack a "license" field or a license text: ${names}`);
  }
  components.sort((a, b) => a.title.localeCompare(b.title, 'en'));
  const list = components.map(
    ({ title, license, bundles }) => `${title} (${license}) in ${[...bundles].sort().join(', ')}`,
  );
  const sections = components.map(({ title, texts }) => [`${'='.repeat(80)}\n${title}`, ...texts].join('\n\n'));
  const introduction = 'The files in this directory include the following third-party packages.';
  return `${[introduction, list.join('\n'), ...sections].join('\n\n')}\n`;
}

/** Lists each version of a package once, with its bundled source files and the bundles that include them. */
function bundledPackages(root, metafiles) {
  const packages = new Map();
  for (const [bundle, { inputs }] of metafiles.flatMap(({ outputs }) => Object.entries(outputs))) {
    for (const [file, { bytesInOutput }] of Object.entries(inputs)) {
      const directory = packagePattern.exec(file)?.[0];
      if (directory === undefined || bytesInOutput === 0) continue;
      const { name, version, license = '' } = JSON.parse(readText(join(root, directory, 'package.json')));
      const title = `${name} ${version}`;
      if (!packages.has(title)) {
        packages.set(title, {
          title,
          license: license.type ?? license,
          directory,
          files: new Set(),
          bundles: new Set(),
        });
      }
      packages.get(title).files.add(relative(directory, file));
      packages.get(title).bundles.add(basename(bundle));
    }
  }
  return [...packages.values()];
}

/** Returns null unless the package has a license file, or a legal comment and a license with standard terms. */
function readTexts(root, { directory, license, files }) {
  const read = (file) => readText(join(root, directory, file));
  const sources = [...files].sort();
  const noticeFiles = findNoticeFiles(join(root, directory), sources);
  const comments = new Set(sources.flatMap((file) => read(file).match(legalCommentPattern) ?? []));
  const texts = [...noticeFiles.map((file) => `${file}:\n\n${read(file)}`), ...comments];
  if (noticeFiles.some((file) => /^(licen|copying)[^/]*$/i.test(file))) return texts;
  const standardTerms = fileURLToPath(new URL(`../licenses/${encodeURIComponent(license)}.txt`, import.meta.url));
  return comments.size > 0 && existsSync(standardTerms) ? [...texts, readText(standardTerms)] : null;
}

function readText(path) {
  return readFileSync(path, 'utf8').replaceAll('\r\n', '\n').trim();
}

/** A subdirectory can have a license of its own, so this searches from each source file up to the package's root. */
function findNoticeFiles(directory, sources) {
  const directories = new Set(['.']);
  for (const file of sources) {
    for (let each = dirname(file); each !== '.'; each = dirname(each)) directories.add(each);
  }
  return [...directories].flatMap((each) =>
    readdirSync(join(directory, each), { withFileTypes: true })
      .filter((entry) => entry.isFile() && noticeFilePattern.test(entry.name))
      .map((entry) => join(each, entry.name))
      .sort(),
  );
}
