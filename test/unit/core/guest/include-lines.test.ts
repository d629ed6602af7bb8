import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { hasInclude, withInclude, withoutInclude } from '../../../../src/core/guest/ssh.ts';

const fragment = '/home/u/.paddock/keys/ssh_config';

describe('SSH Include lines', () => {
  it('are inserted at the top with the line endings of the file', () => {
    expect(withInclude('Host *\r\n  Port 1\r\n', fragment, 'nothing')).toMatch(
      /^# .*\r\nInclude "\/home\/u\/\.paddock\/keys\/ssh_config"\r\nHost \*\r\n {2}Port 1\r\n$/,
    );
  });

  it.each(['nothing', 'file', 'folder'])('are removed without changing other bytes after creating %s', (created) => {
    fc.assert(
      fc.property(fc.array(fc.constantFrom('\r\n', '\n', '\r', 'Host *', ' ', '\u00ff', '\0', '# x')), (words) => {
        const text = words.join('');
        const changed = withInclude(text, fragment, created);
        expect(hasInclude(changed, fragment)).toBe(true);
        expect(withoutInclude(changed, fragment)).toEqual({ text, created });
      }),
    );
  });

  it('are removed after the user has moved them', () => {
    const [remark = '', line = ''] = withInclude('', fragment, 'file').split('\n');
    expect(withoutInclude(`Host a\n${remark}\n${line}\nHost b\n`, fragment)).toEqual({
      text: 'Host a\nHost b\n',
      created: 'file',
    });
  });

  it('are recognized if written by the user, and only that line is removed', () => {
    for (const line of [`include ${fragment}`, `  INCLUDE\t"${fragment}"  `]) {
      expect(withoutInclude(`# mine\n${line}`, fragment)).toEqual({ text: '# mine\n', created: 'nothing' });
    }
  });

  it.each([
    ['below a Host', `Host github.com\n  User git\nInclude "${fragment}"\n`],
    ['below Host *, in any case and with =', `# x\n\thost=*\r\n  User z\r\n  include ${fragment}\r\n`],
    ['below a Match', `Match all\nInclude "${fragment}"`],
  ])('exclude a user line %s, which applies to only some hosts or too late', (_where, text) => {
    expect(hasInclude(text, fragment)).toBe(false);
    expect(withoutInclude(text, fragment)).toBeNull();
    const changed = withInclude(text, fragment, 'nothing');
    expect(hasInclude(changed, fragment)).toBe(true);
    expect(withoutInclude(changed, fragment)).toEqual({ text, created: 'nothing' });
  });

  it('may follow other settings, including keywords that start with Host', () => {
    expect(hasInclude(`HostKeyAlgorithms x\n# Host a\nInclude "${fragment}"\nHost *\n`, fragment)).toBe(true);
  });

  it.each([
    [fragment, '/other/ssh_config'],
    ['/other/ssh_config', fragment],
  ])('of two labs are removed along with the file created for them, starting with %s', (first, last) => {
    const both = withInclude(withInclude('', fragment, 'file'), '/other/ssh_config', 'nothing');
    const one = withoutInclude(both, first)?.text ?? '';
    expect(one).toContain(last);
    expect(withoutInclude(one, last)).toEqual({ text: '', created: 'file' });
  });

  it('are distinguished from those of another lab', () => {
    const other = withInclude('', '/home/u/other/keys/ssh_config', 'file');
    expect(hasInclude(other, fragment)).toBe(false);
    expect(withoutInclude(other, fragment)).toBeNull();
    expect(hasInclude(`# Include ${fragment}\n`, fragment)).toBe(false);
  });
});
