import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkout } from '../../../lab/checkout.ts';

const script = join(checkout, 'qemu/images/mini/lib/packages.sh');

test.each(['SHA256', 'SHA512'])('the mini recipe recognizes a cached file by its %s', (algorithm) => {
  const status = (bytes) => {
    const checksum = `${algorithm}:${createHash(algorithm).update(bytes).digest('hex')}`;
    return spawnSync('sh', ['-c', '. "$0"; has_checksum "$0" "$1"', script, checksum]).status;
  };
  expect([status(readFileSync(script)), status('other')]).toEqual([0, 1]);
});
