// Readers for the guest settings and `vm_packages`. Each returns undefined after reporting an error.
import { failure } from '../errors/result.ts';
import type { DeclaredPackage } from '../provision/model.ts';
import { locateValue, type ReadContext, readMatching, readText } from './value-readers.ts';
import type { YamlNode } from './yaml-tree.ts';

export const mtuRange = { min: 576, max: 9000, example: '9000' } as const;

/** Returns `host`, a URL, or an empty string for `none`. */
export function readProxy(node: YamlNode, context: ReadContext): string | undefined {
  const text = readText(node, context);
  if (text === undefined) return undefined;
  if (/^(?:host|none|)$/iu.test(text)) return text.toLowerCase() === 'host' ? 'host' : '';
  const about = locateValue(node, context);
  if (text.includes('@')) {
    const rule = 'a password would be saved with the lab. Put the URL in http_proxy, and write vm_proxy: host';
    context.report(failure('bad_setting', { ...about, shown: '…', rule }));
  } else if (/^(?:(?:https?|socks5h?):\/\/)?(?:[\w.-]+|\[[\da-f:]+\])(?::\d{1,5})?\/?$/iu.test(text)) return text;
  else {
    const rule = 'expected host, none or a URL such as http://proxy.example.com:3128';
    context.report(failure('bad_setting', { ...about, rule }));
  }
  return undefined;
}

export function readTimezone(node: YamlNode, context: ReadContext): string | undefined {
  return readMatching(node, context, {
    pattern: /^[A-Za-z][\w+-]*(?:\/[\w+-]+){0,2}$/u,
    toFailure: (about) =>
      failure('bad_setting', { ...about, rule: 'expected a time zone such as Europe/Berlin or UTC' }),
  });
}

/** apt takes a final hyphen for a removal, and dnf takes a name that ends in .rpm for a file. */
export function readPackage(node: YamlNode, context: ReadContext): DeclaredPackage | undefined {
  const rule = 'expected one package name such as git or g++, without options, patterns, a version or a file name';
  const name = readMatching(node, context, {
    pattern: /^[A-Za-z\d][\w.+-]{0,199}(?<!-|\.rpm|\.deb)$/u,
    toFailure: (about) => failure('bad_setting', { ...about, rule }),
  });
  return name === undefined ? undefined : { name, at: locateValue(node, context).at };
}
