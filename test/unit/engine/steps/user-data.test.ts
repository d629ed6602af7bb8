import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { withUserData } from '../../../../src/core/manifest/model.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { lab, oneNode, reasonsOf, resolved, upRequest, valueOf } from '../lab.ts';

const bytes = Buffer.from('#!/bin/sh\necho hello\n');
const sha256 = createHash('sha256').update(bytes).digest('hex');

function request() {
  const text = oneNode.replace('nodename: meta', 'nodename: meta\n      vm_user_data: hello.sh');
  const desired = withUserData(resolved(text), new Map([['hello.sh', { bytes, sha256 }]]));
  return { ...upRequest(text), desired, userData: new Map([[sha256, bytes]]) };
}

function seeds({ host }) {
  return [...host.files].flatMap(([file, content]) => (file.endsWith('/seed.img') ? [content] : []));
}

it('resuming a creation without the manifest requires its user data before any change', async () => {
  const fixture = lab();
  // UUIDs are deterministic, so an identical lab reveals the file name.
  const other = lab();
  await converge(other.ports, request());
  const effect = other.host.effects.find((each) => /^write .*\/seed\.img$/u.test(each)) ?? '';
  fixture.host.failing.set(effect, [{ reason: 'file_error', path: 'seed.img', doing: 'write it', code: 'EIO' }]);
  await converge(fixture.ports, request());
  expect(seeds(fixture)).toEqual([]);
  const before = fixture.host.effects.length;
  const goesOn = await converge(fixture.ports, { ...upRequest(null), source: { kind: 'applied' } });
  expect(reasonsOf(goesOn)).toEqual(['user_data_absent']);
  expect(fixture.host.effects).toHaveLength(before);
  expect(valueOf(await converge(fixture.ports, request()))).toMatchObject({ status: 'complete' });
  expect(seeds(fixture)[0]).toContain(bytes.toString('base64'));
});

it('a login failure mentions the user data of the guest', async () => {
  const fixture = lab();
  fixture.host.failing.set('ready meta', [
    { reason: 'guest_not_ready', node: 'meta', waitedMs: 1, lastError: 'refused' },
  ]);
  const { failures } = valueOf(await converge(fixture.ports, request()));
  expect(failures).toMatchObject([
    { failure: { lastError: 'refused; its user data may have prevented cloud-init from creating the login user' } },
  ]);
});

it.each([
  ['#include\nhttps://example.org/a.yml\n', '', ['include_unreachable']],
  ['#include-once http://10.0.2.2:8000/a.yml\n', '', ['include_unreachable']],
  ['#include\nhttps://example.org/a.yml\n', 'vm_default_route: management', []],
  ['#include\nhttp://10.10.10.20/a.yml\nfile:///etc/a.yml\n', '', []],
  ['#!/bin/sh\nhttps://example.org/\n', '', []],
])('user data %j with "%s" is refused with %j', async (text, setting, reasons) => {
  const data = Buffer.from(text);
  const digest = createHash('sha256').update(data).digest('hex');
  const manifest = oneNode.replace('nodename: meta', `nodename: meta\n      vm_user_data: data\n      ${setting}`);
  const desired = withUserData(resolved(manifest), new Map([['data', { bytes: data, sha256: digest }]]));
  const fixture = lab();
  const result = await converge(fixture.ports, {
    ...upRequest(manifest),
    desired,
    userData: new Map([[digest, data]]),
  });
  expect(result.ok ? [] : reasonsOf(result)).toEqual(reasons);
  expect(seeds(fixture)).toHaveLength(result.ok ? 1 : 0);
});
