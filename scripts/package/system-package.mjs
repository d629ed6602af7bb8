// The metadata that the .deb and the .rpm share.

export const summary = 'Linux virtual machines on your computer, from one YAML file';

export const description = [
  'Paddock turns one Ansible inventory into a cluster of Linux virtual machines.',
  'It runs QEMU without root or a daemon, and previews changes before it applies',
  'them. It includes its own Node.js runtime, which is not on the PATH.',
];

/** Both package managers sort a version with a tilde before the release that it leads to. */
export function systemVersion(version) {
  return version.replace('-', '~').replaceAll('-', '.');
}
