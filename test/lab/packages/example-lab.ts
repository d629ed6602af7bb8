import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from '../checkout.ts';
import { prepareDebianImage } from '../debian-image.ts';
import { copyImages } from '../mini-image.ts';
import { type Lab, openLab } from '../open-lab.ts';
import { packageSourceUserData, startPackageProxy } from './package-proxy.ts';

/**
 * Opens an example unchanged. Only the image, the apt source and the proxy are overridden. The lab has its own
 * image cache, so it starts without templates.
 */
export async function openExampleLab(
  example: string,
  packages: readonly string[],
): Promise<{ lab: Lab; served: () => string[] }> {
  const source = prepareDebianImage();
  const cache = mkdtempSync('/tmp/paddock-cache-');
  copyImages(source, cache, 'local-debian');
  const lab = openLab({ manifest: '', cache, isolateNetwork: true });
  const closeLab = () => lab.close(() => rmSync(cache, { recursive: true, force: true }));
  cpSync(join(checkout, 'examples', example), lab.folder, { recursive: true });
  const proxy = await startPackageProxy(lab, packages).catch(async (error: unknown) => {
    await closeLab();
    throw error;
  });
  const overrides = { vm_image: 'local-debian', vm_proxy: proxy.url, vm_user_data: 'user-data.yml' };
  writeFileSync(join(lab.folder, 'user-data.yml'), packageSourceUserData);
  mkdirSync(join(lab.folder, 'group_vars'));
  writeFileSync(join(lab.folder, 'group_vars', 'all.yml'), JSON.stringify(overrides));
  const close = () => {
    proxy.close();
    return closeLab();
  };
  return { lab: { ...lab, close }, served: proxy.served };
}
