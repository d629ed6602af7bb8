// The host ports of `vm_auto_ports` across labs and runs. Each `PortNumbers` stands for a new watcher.
import { existsSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { PortNumbers } from '../../../../src/backends/service/watcher/port-numbers.ts';
import { nodeClaimsFile, updateLabClaims } from '../../../../src/backends/shares/port-claims.ts';
import { labLocations } from '../../../../src/host/state/layout.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

function openLabs() {
  const userHome = temporaryDirectory('paddock-numbers-');
  const homeOf = (lab: string) => join(userHome, lab.startsWith('.') ? lab : `.paddock-labs/${lab}`);
  const watcher = (lab: string, more = {}) => {
    mkdirSync(homeOf(lab), { recursive: true });
    return new PortNumbers({
      home: homeOf(lab),
      labs: labLocations({ HOME: userHome }),
      node: 'dev',
      isClone: false,
      ...more,
    });
  };
  const open = async (lab: string, guestPort: number, more = {}) => {
    const numbers = watcher(lab, more);
    const [hostPort] = await numbers.candidates(guestPort);
    await numbers.remember([{ guestPort, hostPort }]);
    return hostPort;
  };
  return { homeOf, watcher, open };
}

test.each(['shop', '.paddock'])(
  'a port stays with lab %s until its node is gone, and a moved port stays moved',
  async (lab) => {
    const { homeOf, watcher, open } = openLabs();
    expect(await open(lab, 3000)).toBe(3000);
    const moved = await open('fix', 3000);
    expect([moved >= 20_000, await open(lab, 3000)]).toEqual([true, 3000]);
    expect(await watcher(lab, { node: 'db' }).candidates(3000)).not.toContain(3000);
    expect(await watcher(lab).candidates(moved)).not.toContain(moved);
    await updateLabClaims({ home: homeOf(lab), declared: [], nodes: [] });
    expect(readdirSync(homeOf(lab))).toEqual([]);
    expect(await watcher('fix').candidates(3000)).not.toContain(3000);
    expect([await open('fix', 3000), await open('new', 3000)]).toEqual([moved, 3000]);
  },
);

test("a clone never tries the guest's own number", async () => {
  expect(await openLabs().watcher('twin', { isClone: true }).candidates(3000)).not.toContain(3000);
});

test('a declared port of another lab is taken until its entry is removed', async () => {
  const { homeOf, watcher } = openLabs();
  watcher('shop');
  for (const declared of [[{ guestPort: 80, hostPort: 3000 }], []]) {
    await updateLabClaims({ home: homeOf('shop'), declared, nodes: [] });
    expect((await watcher('fix').candidates(3000)).includes(3000)).toBe(declared.length === 0);
  }
});

test('a lab that is reached through a link does not yield to itself', async () => {
  const { homeOf, open } = openLabs();
  await open('shop', 3000);
  symlinkSync(homeOf('shop'), homeOf('.link'));
  expect(await open('shop', 3000, { home: homeOf('.link') })).toBe(3000);
});

test("the ports of a test suite do not displace a server's", async () => {
  const { watcher, open } = openLabs();
  await open('shop', 3000);
  const numbers = watcher('shop');
  await numbers.remember(Array.from({ length: 1_023 }, (_, i) => ({ guestPort: 40_000 + i, hostPort: 40_000 + i })));
  await numbers.remember([{ guestPort: 50_000, hostPort: 50_000 }]);
  const next = watcher('shop');
  expect(await Promise.all([3000, 40_000, 50_000].map((port) => next.previous(port)))).toEqual([
    3000,
    undefined,
    50_000,
  ]);
});

test('a damaged record claims nothing, and a purged lab is not created again', async () => {
  const { homeOf, watcher, open } = openLabs();
  await open('shop', 3000);
  for (const text of ['[[3000,', '[[3000,"3000"],null]']) {
    writeFileSync(nodeClaimsFile(homeOf('shop'), 'dev'), text);
    expect(await watcher('fix').candidates(3000)).toContain(3000);
  }
  const numbers = watcher('shop');
  rmSync(homeOf('shop'), { recursive: true });
  expect(await numbers.remember([{ guestPort: 80, hostPort: 8080 }])).toMatchObject({ ok: false });
  expect(existsSync(homeOf('shop'))).toBe(false);
});
