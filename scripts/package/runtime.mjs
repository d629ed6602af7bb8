// Decides whether a Node.js can be packaged, and finds its license.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { PackagingError } from './tools.mjs';

/** Relative to the installation prefix. */
const licenseFiles = [
  'LICENSE',
  'share/doc/node/LICENSE',
  'share/doc/nodejs/LICENSE',
  'share/doc/nodejs/copyright',
  'share/licenses/nodejs/LICENSE',
];

const remedy = 'run this script with an official build of Node.js';

/** Takes `process`, and returns the paths of its executable and its license. */
export function findRuntime({ execPath, config, platform, arch }) {
  if (!['linux', 'darwin'].includes(platform) || !['x64', 'arm64'].includes(arch)) {
    throw new PackagingError(`cannot package for ${platform} ${arch}; use Linux or macOS on x64 or arm64`);
  }
  const libraries = sharedLibraries(config.variables);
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

function sharedLibraries(variables) {
  const libraries = [];
  for (const [name, value] of Object.entries(variables)) {
    if (String(value) !== 'true') continue;
    if (name === 'node_shared') libraries.push('libnode');
    else if (name.startsWith('node_shared_')) libraries.push(name.slice('node_shared_'.length));
  }
  if (variables.icu_gyp_path?.endsWith('icu-system.gyp')) libraries.push('ICU');
  return libraries;
}

/** In a shared prefix such as /usr/local, LICENSE may belong to another program. */
function isNodeLicense(file) {
  return existsSync(file) && readFileSync(file, 'utf8').startsWith('Node.js is licensed');
}
