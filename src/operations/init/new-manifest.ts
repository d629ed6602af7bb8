// The result that every source of a manifest gives to `init`, and the manifest's default place.
import { join, relative } from 'node:path';
import { directories } from '../../lab/compose.ts';
import type { OperationContext } from '../../lab/context.ts';
import { findCheckout } from '../../lab/selection/selection.ts';
import type { OptionsOf } from '../specs.ts';

export type InitRequest = OptionsOf<'init'>;

/** A manifest that `init` is about to write. */
export interface NewManifest<Source> {
  /** Null if the manifest exists, and stays as it is. */
  readonly text: string | null;
  /** The file exists, and is an unedited conversion. */
  readonly replaces?: boolean;
  /** Files that the manifest needs beside it. Existing files of these names stay as they are. */
  readonly companions?: readonly { readonly name: string; readonly text: string }[];
  /** The facts that the view reports. */
  readonly source: Source;
}

const usualName = 'paddock.yml';

/** Relative to the working directory. The manifest of `dev` goes to the root of the checkout. */
export function defaultFile(preset: string | null, context: OperationContext): string {
  const root = preset === 'dev' ? findCheckout(context) : null;
  return root === null ? usualName : join(relative(directories.realPath(context.cwd ?? root), root), usualName);
}
