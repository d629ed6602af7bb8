// The package for Debian and Ubuntu. It has no maintainer scripts.
import { createHash } from 'node:crypto';
import { cpSync, readdirSync, readFileSync, renameSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { root } from '../lib/checkout.mjs';
import { description, summary, systemVersion } from './system-package.mjs';
import { PackagingError, runTool, writeFile } from './tools.mjs';

export const deb = { tools: { 'dpkg-deb': 'dpkg', 'dpkg-shlibdeps': 'dpkg-dev' }, build };

export function debRelations(arch) {
  const [emulator, firmware] = arch === 'amd64' ? ['qemu-system-x86', 'ovmf'] : ['qemu-system-arm', 'qemu-efi-aarch64'];
  return {
    depends: [`${emulator} (>= 1:7.2)`, 'qemu-utils', firmware, 'openssh-client'],
    // QEMU depends on qemu-system-common, which has not contained virtiofsd since version 8.
    recommends: ['virtiofsd | qemu-system-common (<< 1:8)', 'uidmap', 'xz-utils', 'zstd'],
  };
}

const copyright = `Paddock is licensed under the Apache License, Version 2.0. See
/usr/share/common-licenses/Apache-2.0.

The copyright notices and licenses of the software that it includes are in:

  /usr/lib/paddock/runtime/LICENSE               Node.js
  /usr/lib/paddock/dist/THIRD-PARTY-NOTICES.txt  JavaScript packages
`;

function build({ tree, work, metadata }) {
  const arch = process.arch === 'x64' ? 'amd64' : 'arm64';
  const version = systemVersion(metadata.version);
  const maintainer = findMaintainer();
  const stage = join(work, 'deb');
  const usr = join(stage, 'usr');
  cpSync(tree, usr, { recursive: true });
  // Debian's zsh reads site-functions only below /usr/local.
  renameSync(join(usr, 'share/zsh/site-functions'), join(usr, 'share/zsh/vendor-completions'));
  writeFile(join(usr, 'share/doc/paddock/copyright'), copyright);
  writeFile(join(usr, 'share/doc/paddock/changelog.gz'), gzipSync(changelog(version, maintainer), { level: 9 }));

  const files = readdirSync(stage, { recursive: true }).filter((path) => statSync(join(stage, path)).isFile());
  const { depends, recommends } = debRelations(arch);
  const control = {
    Package: 'paddock',
    Version: version,
    Architecture: arch,
    Maintainer: maintainer,
    'Installed-Size': files.reduce((sum, path) => sum + Math.ceil(statSync(join(stage, path)).size / 1024), 0),
    Depends: [runtimeLibraries(join(usr, 'lib/paddock/runtime/node'), work), ...depends].join(', '),
    Recommends: recommends.join(', '),
    Suggests: 'ansible-core, ruby',
    Section: 'admin',
    Priority: 'optional',
    Description: [summary, ...description].join('\n '),
  };
  const fields = Object.entries(control).map(([name, value]) => `${name}: ${value}\n`);
  writeFile(join(stage, 'DEBIAN/control'), fields.join(''));
  const md5 = (path) =>
    createHash('md5')
      .update(readFileSync(join(stage, path)))
      .digest('hex');
  writeFile(
    join(stage, 'DEBIAN/md5sums'),
    files
      .sort()
      .map((path) => `${md5(path)}  ${path}\n`)
      .join(''),
  );

  const file = join(work, `paddock_${metadata.version}_${arch}.deb`);
  runTool(['dpkg-deb', '--root-owner-group', '-Zxz', '-z3', '--build', stage, file]);
  return file;
}

/** Follows Debian's tools in reading DEBFULLNAME and DEBEMAIL. The default is the author of the last commit. */
function findMaintainer() {
  const { DEBFULLNAME: name, DEBEMAIL: email } = process.env;
  if (name && email) return `${name} <${email}>`;
  try {
    return runTool(['git', 'log', '-1', '--format=%an <%ae>'], { cwd: root }).trim();
  } catch {
    throw new PackagingError('the .deb needs a maintainer; set DEBFULLNAME and DEBEMAIL, or build from a Git checkout');
  }
}

function changelog(version, maintainer) {
  return `paddock (${version}) unstable; urgency=medium

  * See /usr/lib/paddock/CHANGELOG.md.

 -- ${maintainer}  ${new Date().toUTCString().replace('GMT', '+0000')}
`;
}

/** Returns the packages of the C and C++ libraries, with the versions that the runtime's symbols need. */
function runtimeLibraries(executable, work) {
  // dpkg-shlibdeps runs only in a source package.
  writeFile(join(work, 'debian/control'), 'Source: paddock\n\nPackage: paddock\nArchitecture: any\n');
  return runTool(['dpkg-shlibdeps', '-O', executable], { cwd: work }).trim().replace('shlibs:Depends=', '');
}
