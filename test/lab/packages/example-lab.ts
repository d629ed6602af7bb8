import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from '../checkout.ts';
import { prepareDebianImage } from '../images/debian-image.ts';
import { copyImages } from '../images/mini-image.ts';
import { type Lab, openLab } from '../open-lab.ts';
import { packageSourceUserData, startPackageProxy } from './package-proxy.ts';

/** Copies an example into an isolated lab. The lab has its own image cache, so it starts without templates. */
function copyExample(example: string): Lab {
  const source = prepareDebianImage();
  const cache = mkdtempSync('/tmp/paddock-cache-');
  copyImages(source, cache, 'local-debian');
  const lab = openLab({ manifest: '', cache, isolateNetwork: true });
  cpSync(join(checkout, 'examples', example), lab.folder, { recursive: true });
  return { ...lab, close: () => lab.close(() => rmSync(cache, { recursive: true, force: true })) };
}

/** Opens an example unchanged. Only the image, the apt source and the proxy are overridden. */
export async function openExampleLab(
  example: string,
  packages: readonly string[],
): Promise<{ lab: Lab; served: () => string[] }> {
  const lab = copyExample(example);
  const proxy = await startPackageProxy(lab, packages).catch(async (error: unknown) => {
    await lab.close();
    throw error;
  });
  const overrides = { vm_image: 'local-debian', vm_proxy: proxy.url, vm_user_data: 'user-data.yml' };
  writeFileSync(join(lab.folder, 'user-data.yml'), packageSourceUserData);
  mkdirSync(join(lab.folder, 'group_vars'));
  writeFileSync(join(lab.folder, 'group_vars', 'all.yml'), JSON.stringify(overrides));
  const close = () => {
    proxy.close();
    return lab.close();
  };
  return { lab: { ...lab, close }, served: proxy.served };
}
