// The package version, which the build inserts.
declare const PADDOCK_VERSION: string;

/** The version in package.json, substituted by the build. */
export const version: string = PADDOCK_VERSION;
