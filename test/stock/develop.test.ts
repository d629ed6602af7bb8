/** @module-tag root */
import { test } from 'vitest';
import { createProject, followDevelopPage, timeoutMs } from './develop.ts';

test('a developer follows the page', { timeout: timeoutMs }, async () => {
  await followDevelopPage({ image: 'ubuntu', project: createProject({ server: 'node --watch' }) });
});
