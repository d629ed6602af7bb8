import './check-node.cjs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The repository root. */
export const root = join(dirname(fileURLToPath(import.meta.url)), '..', '..');

/** An image cache inside the checkout, which leaves the user's own cache untouched. */
export const cache = process.env.PADDOCK_CACHE ?? join(root, '.cache', 'paddock');

export const program = join(root, 'dist', 'paddock.cjs');
