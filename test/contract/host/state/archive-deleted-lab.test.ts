import { existsSync, rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { openFileStore } from './store/open-file-store.ts';
import { modelOperation } from '../../../fakes/model-document.ts';
import { temporaryHome } from '../../../fakes/temporary-home.ts';

test('only archiving a VM stop recreates a deleted lab directory', async () => {
  const home = temporaryHome();
  const store = openFileStore(home);
  rmSync(home, { recursive: true, force: true });
  const operation = modelOperation([]);
  expect(await store.archive(operation, { owner: 'token' })).toMatchObject({ ok: false });
  expect(existsSync(home)).toBe(false);
  expect(await store.archive(operation, { owner: null })).toMatchObject({ ok: true });
  expect(await store.operations()).toMatchObject({ ok: true, value: { operations: [{ operation }] } });
});
