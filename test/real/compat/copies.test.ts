import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { expectBaseline } from '../../compat/baseline.ts';
import { observeCommands } from '../../compat/json-lines.ts';
import { openRealCompatLab } from '../../compat/released.ts';
import { writeStepFiles } from '../../compat/step-files.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { copyMiniImages, prepareMiniImage } from '../../lab/images/mini-image.ts';

test('commands that provision or copy running guests keep their exit codes and JSON keys', async () => {
  const cache = temporaryDirectory('paddock-compat-');
  copyMiniImages(prepareMiniImage(), cache);
  const lab = openRealCompatLab({ cache, isolateNetwork: true }, 'steps');
  onTestFinished(() => lab.close());
  writeStepFiles(lab.folder);
  const { lines, observe } = observeCommands((...args) => lab.run(args, { timeoutMs: 500_000 }));

  await observe('no lab', ['validate', 'plan', 'up --cache']);
  await observe('running', ['status', 'port meta 22', 'logs --source provision meta', 'provision --step run']);
  await observe('running', ['image commit meta saved', 'image list', 'export lab.tar.gz', 'clone copy']);
  await observe('running', ['purge --yes']);
  await observe('template', ['up --cache']);
  appendFileSync(join(lab.folder, 'crlf.sh'), 'exit 3\n');
  await observe('failing step', ['provision', 'status', 'provision --step script --mark-done', 'image prune']);

  expect(lines).toContain('template: up --cache: .cache.template string');
  // Waking a guest reports a repair only if its clock is wrong, which depends on the speed of the host.
  expectBaseline(
    'json-keys-copies.txt',
    lines.filter((line) => !line.includes('.repairs[]')),
  );
});
