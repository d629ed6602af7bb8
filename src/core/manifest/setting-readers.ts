// Readers for the guest settings. Each returns undefined after reporting an error.
import { failure } from '../errors/result.ts';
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
