// The value types of the guest settings and `vm_packages`.
import type { DeclaredPackage } from '../provision/model.ts';
import { matching, text } from './value-readers.ts';

export const mtuRange = { min: 576, max: 9000, example: '9000' } as const;

/** `host`, a URL, or an empty string for `none`. */
export const proxy = text.refine((value, input) => {
  if (/^(?:host|none|)$/iu.test(value)) return value.toLowerCase() === 'host' ? 'host' : '';
  if (value.includes('@')) {
    const rule = 'a password would be saved with the lab. Put the URL in http_proxy, and write vm_proxy: host';
    return input.reject('bad_setting', { shown: '…', rule });
  }
  if (/^(?:(?:https?|socks5h?):\/\/)?(?:[\w.-]+|\[[\da-f:]+\])(?::\d{1,5})?\/?$/iu.test(value)) return value;
  return input.reject('bad_setting', { rule: 'expected host, none or a URL such as http://proxy.example.com:3128' });
});

export const timezone = matching(
  /^[A-Za-z][\w+-]*(?:\/[\w+-]+){0,2}$/u,
  'bad_setting',
  'expected a time zone such as Europe/Berlin or UTC',
);

/** apt takes a final hyphen for a removal, and dnf takes a name that ends in .rpm for a file. */
const packageName = matching(
  /^[A-Za-z\d][\w.+-]{0,199}(?<!-|\.rpm|\.deb)$/u,
  'bad_setting',
  'expected one package name such as git or g++, without options, patterns, a version or a file name',
);

export const packages = packageName
  .refine((name, input): DeclaredPackage => ({ name, at: input.at }))
  .list({ example: '[git, make]' })
  .withWriter({ write: (declared) => declared.map(({ name }) => name) });
