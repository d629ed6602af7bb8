import { expect, onTestFinished, test } from 'vitest';
import { openFakeLab } from '../../../crash/fake-lab.ts';
import { plainNodes } from '../../../unit/engine/lab.ts';

test('a carrier is set only when it may differ, and until the VM has confirmed it', async () => {
  const { lab, fake, env, close } = await openFakeLab(plainNodes(2).replace('local-mini', 'local-empty'));
  onTestFinished(close);
  const tell = (control: object) => fake.tell({ banner: 'SSH-2.0-fake', kvm: 'refuses', ...control });
  const json = async (line: string) => JSON.parse((await lab.run(`${line} --json`, { env })).stdout);
  const pending = async () => (await json('status')).network.switch.pending;
  const linksSetBy = async (line: string) => {
    const start = fake.journal().length;
    expect(await json(line), line).not.toHaveProperty('reason');
    return fake
      .journal()
      .slice(start)
      .filter(({ event }) => event === 'link')
      .map(({ name, device, up }) => `${name} ${device} ${up ? 'up' : 'down'}`);
  };

  expect(await linksSetBy('up')).toEqual([]);
  expect(await linksSetBy('network partition meta')).toEqual([]);
  expect(await linksSetBy('network partition meta --link-down')).toEqual(['meta nic-private down']);
  expect(await linksSetBy('restart')).toEqual(['meta nic-private down']);

  tell({ refuse: { set_link: 'busy' } });
  expect((await json('network heal')).reason).toBe('vm_refused');
  expect(await pending()).toEqual(['meta']);
  tell({});
  expect((await json('status')).network.faults).toMatchObject([{ nodes: ['meta'], linkDown: true }]);
  expect(await linksSetBy('up')).toEqual(['meta nic-private down']);
  expect(await linksSetBy('network heal')).toEqual(['meta nic-private up']);

  // The link goes down without a confirmation, and the state then returns to its earlier value.
  tell({ resetOn: ['set_link'] });
  expect(await json('network partition meta --link-down')).toHaveProperty('reason');
  tell({});
  expect(await linksSetBy('network heal')).toEqual(['meta nic-private up']);
  expect(await pending()).toEqual([]);
});
