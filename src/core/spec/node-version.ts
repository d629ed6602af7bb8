// The Node.js versions that run Paddock. The entry points bundle this module for much older versions.

/** `version` has the form of `process.version`. */
export function isSupportedNode(version: string): boolean {
  const [, major = 0, minor = 0] = /^v(\d+)\.(\d+)\./u.exec(version) ?? [];
  // Versions 21.0 to 22.2 lack `process.getBuiltinModule`.
  const firstMinor = { 20: 19, 22: 3 }[Number(major)];
  return firstMinor === undefined ? Number(major) > 22 : Number(minor) >= firstMinor;
}

/** Returns null if Paddock runs on this version. */
export function describeOldNode(version: string): string | null {
  if (isSupportedNode(version)) return null;
  return `Paddock cannot run on Node.js ${version.slice(1)}: install Node.js 24, or install Paddock from its .deb, .rpm or .tar.gz package, which includes Node.js. Versions before 20.19 and from 21.0 to 22.2 are refused, and 20 has reached its end of life`;
}
