// The only use of any-ascii. The build puts its large tables into dist/ascii.mjs, which is loaded on the first call.
import anyAscii from 'any-ascii';

export function transliterate(text: string): Promise<string> {
  return Promise.resolve(anyAscii(text));
}
