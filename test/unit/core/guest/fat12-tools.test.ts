import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { buildFat12Volume } from '../../../../src/core/guest/fat12.ts';
import { needs } from '../../../setup/needs.ts';

const path = `${process.env['PATH'] ?? ''}:/usr/sbin:/sbin`;
const missing = ['mdir', 'mtype', 'file', 'fsck.fat'].filter(
  (tool) => spawnSync('sh', ['-c', `command -v ${tool}`], { env: { PATH: path } }).status !== 0,
);

describe('seed volume compatibility with external tools', needs(missing.join(', '), missing.length === 0), () => {
  const folder = mkdtempSync(join(tmpdir(), 'paddock-seed-'));
  const image = join(folder, 'seed.img');
  const run = (program, ...argv) => execFileSync(program, argv, { encoding: 'utf8', env: { PATH: path } });
  const big = `#cloud-config\n${'# line\n'.repeat(4000)}`;

  beforeAll(() => {
    const files = [
      { name: 'meta-data', bytes: new TextEncoder().encode('instance-id: "x"\n') },
      { name: 'user-data', bytes: new TextEncoder().encode(big) },
      { name: 'network-config', bytes: new TextEncoder().encode('version: 2\n') },
    ];
    writeFileSync(image, buildFat12Volume('CIDATA', files));
  });
  afterAll(() => {
    rmSync(folder, { recursive: true });
  });

  it('file(1) identifies FAT12 with the label CIDATA', () => {
    const seen = run('file', '-b', image);
    expect(seen).toContain('FAT (12 bit)');
    expect(seen).toContain('label: "CIDATA     "');
  });

  it('fsck.fat finds no errors', () => {
    const checked = spawnSync('fsck.fat', ['-n', '-v', image], { encoding: 'utf8', env: { PATH: path } });
    // The label counts as a file.
    expect(checked.stdout).toContain('4 files');
    expect(checked.status).toBe(0);
  });

  it('mtools reads the long names and contents', () => {
    const listing = run('mdir', '-i', image, '-b', '::');
    expect(listing.trim().split('\n')).toEqual(['::/meta-data', '::/user-data', '::/network-config']);
    expect(run('mtype', '-i', image, '::/user-data')).toBe(big);
  });
});
