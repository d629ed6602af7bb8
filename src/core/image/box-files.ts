// Recognizes the file of a Vagrant box. Specs load this file, so it imports nothing.

/** Whether a path or a URL names a `.box` file. */
export function isBoxFile(text: string): boolean {
  const path = text.includes('://') ? text.replaceAll(/^[^/]*\/\/[^/]*|[?#].*/gsu, '') : text;
  return /\.box$/iu.test(path.trim());
}

export const boxFileRefusal =
  'most Vagrant boxes have no working cloud-init, so an unpacked box is not a usable image; name a catalog image or import a cloud image';
