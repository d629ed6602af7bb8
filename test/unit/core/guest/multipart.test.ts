import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { multipartUserData, userDataOfSeed } from '../../../../src/core/guest/cloud-init.ts';

const own = { defaults: '#cloud-config\nusers: []\n', overrides: '#cloud-config\nhostname: "a"\n' };

function written(file) {
  return Buffer.from(multipartUserData(Buffer.from(file, 'latin1'), own)).toString('latin1');
}

/** Splits a MIME message at the boundary into (headers, body) parts. */
function parts(mail, boundary) {
  const pieces = mail.split(`--${boundary}\n`).slice(1);
  return pieces.map((piece) => {
    const [headers = '', ...body] = piece.split('\n\n');
    // The line end before a boundary belongs to the boundary.
    return [headers, body.join('\n\n').split(`--${boundary}--`)[0]?.slice(0, -1) ?? ''];
  });
}

describe('multipartUserData', () => {
  it('preserves the user file and appends the generated configuration', () => {
    const file = '#cloud-config\r\nruncmd:\r\n  - echo "\xff"  \r\n--paddock-1\n\n\n';
    const found = parts(written(file), 'paddock-2');
    expect(found).toHaveLength(3);
    expect(Buffer.from(found[0]?.[1] ?? '', 'base64').toString('latin1')).toBe(file);
    expect(found[0]?.[0]).toContain('filename="user-data"');
    expect(found[1]?.[0]).toContain('Merge-Type: list(prepend)+dict(no_replace,recurse_list)+str()');
    expect(found[1]?.[1]).toBe(own.defaults);
    expect(found[2]?.[0]).toContain('Merge-Type: dict(replace)');
    expect(found[2]?.[1]).toBe(own.overrides);
  });

  it('nests a multipart message unchanged because cloud-init reads nested parts', () => {
    const file = 'Content-Type: multipart/mixed; boundary="b"\nMIME-Version: 1.0\n\n--b\n\n#!/bin/sh\n--b--\n';
    expect(written(file)).toContain(`--paddock-1\n${file}\n--paddock-1\n`);
  });
});

it("keeps every byte of the user's file, within the MIME line length", () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 300, size: 'max' }), (bytes) => {
      const message = multipartUserData(bytes, { defaults: '', overrides: '' });
      const [, body = 'absent'] = /filename="user-data"\n\n([^-]*)\n--/u.exec(Buffer.from(message).toString()) ?? [];
      expect(body.replaceAll('\n', '')).toBe(btoa(String.fromCharCode(...bytes)));
      expect(body.split('\n').filter((line) => line.length > 76)).toEqual([]);
      expect(userDataOfSeed(message)).toEqual(Buffer.from(bytes));
    }),
  );
});
