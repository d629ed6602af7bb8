// Decides whether a Node.js can be packaged, and finds its license.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { PackagingError, runTool } from './tools.mjs';

/** Relative to the installation prefix. */
const licenseFiles = [
  'LICENSE',
  'share/doc/node/LICENSE',
  'share/doc/nodejs/LICENSE',
  'share/doc/nodejs/copyright',
  'share/licenses/nodejs/LICENSE',
];

/** For each platform, the command that lists a program's libraries, and the libraries that every host has. */
const linkage = {
  linux: {
    command: ['ldd'],
    // Node.js 25 and later also need libatomic, which a minimal installation lacks.
    allowed: [/^lib(c|dl|m|pthread|rt|gcc_s|stdc\+\+)\.so\.\d+$/u, /^linux-vdso\./u, /(^|\/)ld-linux-/u],
  },
  darwin: { command: ['otool', '-L'], allowed: [/^\/usr\/lib\//u, /^\/System\/Library\/Frameworks\//u] },
};

/** From https://github.com/nodejs/Release, by major version. */
const endOfLife = {
  20: '2026-04-30',
  21: '2024-06-01',
  22: '2027-04-30',
  23: '2025-06-01',
  24: '2028-04-30',
  25: '2026-06-01',
  26: '2029-04-30',
};

const remedy = 'run this script with an official build of Node.js 24';

/** Takes `process`, and returns the paths of its executable and its license. */
export function findRuntime({ execPath, platform, arch }) {
  if (!['linux', 'darwin'].includes(platform) || !['x64', 'arm64'].includes(arch)) {
    throw new PackagingError(`cannot package for ${platform} ${arch}; use Linux or macOS on x64 or arm64`);
  }
  const libraries = unportableLibraries(execPath, linkage[platform]);
  if (libraries.length > 0) {
    throw new PackagingError(
      `${execPath} needs shared libraries that other hosts lack (${libraries.join(', ')}); ${remedy}`,
    );
  }
  const prefix = join(execPath, '..', '..');
  const license = licenseFiles.map((file) => join(prefix, file)).find(isNodeLicense);
  if (license === undefined) {
    throw new PackagingError(`the license of ${execPath} is not in ${join(prefix, 'LICENSE')}; ${remedy}`);
  }
  return { executable: execPath, license };
}

/** Null while this version of Node.js gets security fixes, or if its date is unknown. */
export function endOfLifeWarning(version, today) {
  const date = endOfLife[Number.parseInt(version, 10)];
  if (date === undefined || today.toISOString().slice(0, 10) <= date) return null;
  return `the packages include Node.js ${version}, whose security fixes ended on ${date}; build them with a supported version before you distribute them`;
}

function unportableLibraries(executable, { command, allowed }) {
  // ldd would also list the libraries that this shell preloads.
  const listing = runTool([...command, executable], { env: { ...process.env, LD_PRELOAD: '' } });
  const libraries = listing.match(/(?<=^\t)\S+/gmu);
  if (libraries === null) throw new PackagingError(`${command[0]} lists no libraries for ${executable}; ${remedy}`);
  return libraries.filter((library) => !allowed.some((pattern) => pattern.test(library)));
}

/** In a shared prefix such as /usr/local, LICENSE may belong to another program. */
function isNodeLicense(file) {
  return existsSync(file) && readFileSync(file, 'utf8').startsWith('Node.js is licensed');
}
