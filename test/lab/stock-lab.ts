import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { recordLab } from './abandoned-labs.ts';
import { buildCommand } from './build-command.ts';
import { type Lab, openLab } from './open-lab.ts';
import { type StockVariant, stockImage } from './stock-image.ts';

interface StockLabOptions {
  readonly manifest: string;
  readonly variant?: StockVariant;
  /** Only `debian` boots under BIOS. */
  readonly boot?: 'uefi' | 'bios';
}

/** Opens an isolated lab that has a stand-in as the image `local-stock`, and checks its units after each boot. */
export async function openStockLab({ manifest, variant = 'debian', boot = 'uefi' }: StockLabOptions): Promise<Lab> {
  buildCommand();
  const image = stockImage(variant);
  const cache = mkdtempSync(join(tmpdir(), 'paddock-stock-'));
  recordLab(cache);
  const lab = openLab({ manifest, cache, isolateNetwork: true, checkUnits: true }).with({ timeoutMs: 60 * 60_000 });
  const close = () => lab.close(() => rmSync(cache, { recursive: true, force: true }));
  try {
    await lab.check(['image', 'import', image, '--name', 'stock', '--boot', boot]);
  } catch (error) {
    await close();
    throw error;
  }
  return { ...lab, close };
}
