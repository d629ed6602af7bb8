import fc from 'fast-check';
import { expect, it } from 'vitest';
import { multipartUserData, userDataOfSeed } from '../../../../src/core/guest/cloud-init.ts';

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
