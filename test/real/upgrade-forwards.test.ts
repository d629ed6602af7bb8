/** @module-tag root */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { oneNode } from '../lab/two-nodes.ts';
import { openUpgradeLab } from '../lab/releases/upgrade-lab.ts';

const timeout = 20 * 60_000;
const manifest = (ports) => oneNode.replace('nodename: meta', `$&, vm_ports: ${JSON.stringify(ports)}`);

/** Takes over a lab of the release while a connection to the guest's SSH server is open. */
async function takeOverWithConnection(version) {
  const { lab, released, expectTakeover } = openUpgradeLab(version, manifest([22]));
  await released('up');
  const socket = connect(Number(await released('port', 'meta', '22')), '127.0.0.1').on('error', () => undefined);
  onTestFinished(() => void socket.destroy());
  await once(socket, 'data');
  const vms = lab.vms();
  await expectTakeover(['meta']);
  const addLocalhostForward = async () => {
    writeFileSync(lab.manifest, manifest([22, 'auto:localhost:3000']));
    const { stderr } = await lab.check('up');
    expect(lab.vms()).toEqual(vms);
    return stderr;
  };
  return { socket, addLocalhostForward };
}

test('up says that it ends the connections of a relay of 0.8 that it must replace', { timeout }, async () => {
  const { socket, addLocalhostForward } = await takeOverWithConnection('0.8.0');
  expect(socket.destroyed).toBe(false);
  expect(await addLocalhostForward()).toContain('port relay');
  await expect.poll(() => socket.destroyed).toBe(true);
});

test('a relay of 0.9 keeps its connections when a forward is added', { timeout }, async () => {
  const { socket, addLocalhostForward } = await takeOverWithConnection('0.9.0');
  expect(await addLocalhostForward()).not.toContain('port relay');
  expect(socket.destroyed).toBe(false);
});
