// Containment of paths, by their text. Both paths must be normalized, and both absolute or relative to one directory.

/** Whether `path` is `directory` or lies below it. */
export function isAtOrBelow(path: string, directory: string): boolean {
  return path === directory || isBelow(path, directory);
}

/** Whether `path` lies below `directory`, which may end in a slash as the root does. */
export function isBelow(path: string, directory: string): boolean {
  return path !== directory && path.startsWith(directory.endsWith('/') ? directory : `${directory}/`);
}
