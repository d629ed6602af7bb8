// A project's files as a conversion sees them.

/** `text` is empty for a binary or very large file. */
export type ProjectFile =
  | { readonly kind: 'directory'; readonly realPath: string }
  | { readonly kind: 'file'; readonly text: string };

export interface ProjectFiles {
  /** The absolute path of the project's directory. */
  readonly root: string;
  readonly userHome: string;
  /** Null if nothing is at that absolute path. */
  readonly inspect: (path: string) => ProjectFile | null;
  /** The sorted names in a directory. Empty for any other path. */
  readonly list: (path: string) => readonly string[];
}

/** Line 0 stands for the whole file. */
export interface Location {
  readonly file: string;
  readonly line: number;
}
