// The package for Fedora and RHEL. It has no scriptlets.
import { join } from 'node:path';
import { description, summary, systemVersion } from './system-package.mjs';
import { runTool, writeFile } from './tools.mjs';

export const rpm = { tools: { rpmbuild: 'rpm or rpm-build' }, build };

export function rpmRelations(arch) {
  return {
    // QEMU has no minimum version here, because the distributions give it different epochs.
    depends: ['qemu-kvm-core', 'qemu-img', arch === 'amd64' ? 'edk2-ovmf' : 'edk2-aarch64', 'openssh-clients'],
    recommends: ['virtiofsd', 'shadow-utils', 'xz', 'zstd'],
  };
}

function build({ tree, work, metadata }) {
  const [arch, target] = process.arch === 'x64' ? ['amd64', 'x86_64'] : ['arm64', 'aarch64'];
  const top = join(work, 'rpm');
  const name = `paddock-${metadata.version}-1.${target}.rpm`;
  writeFile(join(top, 'paddock.spec'), spec(metadata, arch));
  const macros = { _topdir: top, _rpmdir: top, _rpmfilename: name, _tmppath: top };
  const definitions = Object.entries(macros).flatMap(([macro, value]) => ['--define', `${macro} ${value}`]);
  const env = { ...process.env, PADDOCK_TREE: tree };
  runTool(['rpmbuild', '-bb', '--target', target, ...definitions, join(top, 'paddock.spec')], { env });
  return join(top, name);
}

function spec({ version, license }, arch) {
  const { depends, recommends } = rpmRelations(arch);
  return `# Keep the files as they are: no stripping, and no changes to the interpreters of guest scripts.
%global __os_install_post %{nil}
%global debug_package %{nil}
# The link would conflict with another package of the same Node.js.
%global _build_id_links none
# Only the runtime and the launchers run on every host.
%global __requires_exclude_from ^/usr/lib/paddock/(dist|examples|qemu|vagrant)/
%global _binary_payload w3.xzdio

Name: paddock
Version: ${systemVersion(version)}
Release: 1
Summary: ${summary}
License: ${license}
AutoProv: no
Provides: bundled(nodejs) = ${process.versions.node}
Requires: ${depends.join(', ')}
Recommends: ${recommends.join(', ')}
Suggests: ansible-core, ruby

%description
${description.join('\n')}

%install
mkdir -p "%{buildroot}"
cp -a "$PADDOCK_TREE" "%{buildroot}/usr"

%files
%defattr(-,root,root,-)
/usr/bin/*
/usr/lib/paddock
/usr/share/bash-completion
/usr/share/fish
/usr/share/zsh
%doc /usr/share/man/man1/*
`;
}
