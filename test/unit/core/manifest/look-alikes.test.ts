import { describe, expect, test } from 'vitest';
import { parseManifest } from '../../../../src/core/manifest/inventory.ts';
import { resolveManifest } from '../../../../src/core/manifest/resolve.ts';
import { withVarsFiles } from '../../../../src/core/manifest/vars-files.ts';
import { diagnosticsOf, oneHost, resolved } from './resolve-text.ts';

const manifest = `all:
  vars:
    vm_image: local-mini
    vm_ports:
      - "8080:80"
    vm_cpu: 2
  hosts:
    10.10.10.10: { nodename: meta, vm_mem: 1GiB }
`;

function positionOf(text) {
  const lines = text.slice(0, text.search(/\P{ASCII}/u)).split('\n');
  return { line: lines.length, column: lines.at(-1).length + 1 };
}

describe('a character that breaks the manifest is named first', () => {
  test.each([
    ['all:', 'all:\u00a0', ' '],
    ['vars:', 'vars:\u00a0', ' '],
    ['vm_cpu: 2', 'vm_cpu:\u00a02', ' '],
    ['vm_image: ', 'vm_image:\u202f', ' '],
    ['vm_cpu: 2', 'vm_cpu\u00a0: 2', ' '],
    ['vm_cpu: 2', 'vm_cpu: 2\u00a0', ' '],
    ['vm_cpu: 2', 'vm_cpu: 2\u00a0# cores', ' '],
    ['  hosts', '\u00a0\u00a0hosts', ' '],
    ['    vm_cpu', '\u3000\u3000vm_cpu', ' '],
    ['10.10.10.10', '10.10.10.10\u200b', ''],
    ['meta', '"me\u00adta"', ''],
    ['vm_cpu: 2', 'vm_cpu\uff1a2', ':'],
    ['meta,', 'meta\uff0c', ','],
    ['local-mini', 'local\u2011mini', '-'],
    ['- "', '\u2013 "', '-'],
    ['"8080:80"', '\u201c8080:80\u201d', '"'],
    ['vm_cpu', 'vm_\u0441pu', null],
    ['meta', 'm\u0435ta', null],
  ])('%j as %j', (original, pasted, ascii) => {
    const text = manifest.replace(original, pasted);
    const code = /\P{ASCII}/u.exec(pasted)[0].codePointAt(0);
    expect(diagnosticsOf(text)[0]).toMatchObject({ reason: 'look_alike_character', at: positionOf(text), code, ascii });
  });

  test('in a vars file', () => {
    const file = { directory: 'group_vars', owner: 'all', file: 'group_vars/all', text: 'vm_cpu: 4\u200b\n' };
    const { failures } = resolveManifest(withVarsFiles(parseManifest(manifest, 'paddock.yml').value, [file]).value);
    expect(failures[0]).toMatchObject({ reason: 'look_alike_character', at: { file: 'group_vars/all', column: 10 } });
  });
});

test.each(['\u200bvm_cpu: 8', 'n\u043edename: db', 'flow: { vm_cpu:\u00a08 }'])(
  '%j stays valid, with a warning',
  (line) => {
    const text = oneHost(line);
    expect(resolved(text).notices[0]).toMatchObject({ reason: 'look_alike_character', at: positionOf(text) });
  },
);

describe('free text', () => {
  const prose = [
    '# a\u00a0comment: \u201cquoted\u201d',
    'title: \u4f60\u597d\uff0c\u4e16\u754c',
    '\u0438\u043c\u044f: \u0442\u0435\u0441\u0442 \u2014 10\u00a0km',
    'quoted: "key:\u00a0value"',
    'readme: |',
    '  ```yaml',
    '  key:\u00a0value',
    '  ```',
  ];

  test('causes no warning', () => {
    expect(resolved(oneHost(...prose)).notices).toEqual([]);
  });

  test.each([
    ['vm_cpu: 0', 'out_of_range'],
    ['a: b: c', 'yaml_syntax'],
  ])('is not blamed for %j', (line, reason) => {
    expect(diagnosticsOf(oneHost(...prose, line))).toMatchObject([{ reason }]);
  });
});

test.each([
  [`\`\`\`yaml\n${manifest}\`\`\`\n`, [1, 10]],
  [`~~~\n${manifest}~~~`, [1, 10]],
  [`${manifest}\`\`\`\n`, [9]],
  [`Save this file:\n\n\`\`\`\n${manifest}`, [3]],
  [`\`\`\`yaml\n${manifest}\`\`\``.replaceAll(/^/gmu, '  '), [1, 10]],
])('the Markdown fences of %j are named', (text, lines) => {
  expect(diagnosticsOf(text)).toMatchObject(lines.map((line) => ({ reason: 'markdown_fence', at: { line } })));
});
