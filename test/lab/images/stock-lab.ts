import { copyFileSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { recordLab } from '../abandoned-labs.ts';
import { buildCommand } from '../build-command.ts';
import { type Lab, openLab } from '../open-lab.ts';
import { type StockVariant, stockImage } from './stock-image.ts';

interface StockLabOptions {
  readonly manifest: string;
  readonly variant?: StockVariant;
  /** Only `debian` boots under BIOS. */
  readonly boot?: 'uefi' | 'bios';
  readonly ordinaryUser?: boolean;
  readonly qemu11?: boolean;
}

/** Opens an isolated lab that has a stand-in as the image `local-stock`, and checks its units after each boot. */
export async function openStockLab(options: StockLabOptions): Promise<Lab> {
  const { manifest, variant = 'debian', boot = 'uefi', ordinaryUser = false, qemu11 = false } = options;
  buildCommand();
  const image = stockImage(variant);
  const cache = mkdtempSync(join(tmpdir(), 'paddock-stock-'));
  recordLab(cache);
  mkdirSync(join(cache, 'images'), { mode: 0o700 });
  const lab = openLab({ manifest, cache, ordinaryUser, qemu11, isolateNetwork: true, checkUnits: true }).with({
    timeoutMs: 60 * 60_000,
  });
  const close = () => lab.close(() => rmSync(cache, { recursive: true, force: true }));
  try {
    // An ordinary user may be unable to read the checkout.
    const file = ordinaryUser ? join(lab.folder, 'stock.qcow2') : image;
    if (ordinaryUser) copyFileSync(image, file);
    const arch = variant === 'arm64' ? 'arm64' : 'amd64';
    await lab.check(['image', 'import', file, '--name', 'stock', '--boot', boot, '--arch', arch]);
  } catch (error) {
    await close();
    throw error;
  }
  return { ...lab, close };
}
