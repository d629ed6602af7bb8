// The wildcards of fnmatch(3) and glob(3): `*`, `?` and `[...]`.
import picomatch from 'picomatch';

/** Matches a name as fnmatch(3) does without flags: `*` also matches a leading dot and a slash. */
export function globMatcher(pattern: string): (name: string) => boolean {
  if (pattern === '') return () => false;
  const matches = picomatch(plainGlob(pattern), { dot: true, bash: true, posix: true });
  // With a second argument, such as the index from `filter`, the matcher returns an object.
  return (name) => matches(name);
}

/** Escapes the syntax that the glob libraries add: groups, alternatives, braces, quotes and negation. */
export function plainGlob(pattern: string): string {
  return pattern.replaceAll(/[(){|}"]|^!/gu, '\\$&');
}
