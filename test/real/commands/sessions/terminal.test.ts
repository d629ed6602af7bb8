import { expect, test } from 'vitest';
import { finalScreen } from '../../../unit/ui/terminal.ts';
import { inTerminal } from '../../../lab/in-terminal.ts';
import { openLab } from '../../../lab/open-lab.ts';

const manifest = `
all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256, vm_disk: 1, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: a }
`;

test('a terminal of 60 columns shows wrapped text and only the results of the live view', async () => {
  const lab = openLab({ manifest });
  const run = async (line: string, answer?: string) => {
    const terminal = inTerminal(lab, `stty cols 60 rows 24; paddock ${line}`);
    if (answer !== undefined) {
      await terminal.shows(/ to confirm: $/u);
      terminal.type(`${answer}\n`);
    }
    expect(await terminal.ended, terminal.screen()).toBe(0);
    const screen = finalScreen(terminal.screen());
    expect(screen.filter((each) => each.length > 60 && !/paddock|ansible-playbook/u.test(each))).toEqual([]);
    return {
      rows: screen.filter((each) => /^[✓✗…]/u.test(each)).map((each) => each.replace(/ +\d+ s/u, '')),
      showsAccelerator: screen.some((each) => each.startsWith('accelerator:')),
    };
  };
  try {
    expect(await run('up')).toEqual({ rows: ['✓ a ready'], showsAccelerator: true });
    expect(await run('snapshot save base')).toEqual({ rows: ['✓ a done'], showsAccelerator: false });
    expect(await run('snapshot restore base', 'base')).toMatchObject({ rows: [expect.stringMatching(/^✓ a /u)] });
    expect(await run('stop')).toEqual({ rows: ['✓ a stopped'], showsAccelerator: false });
    expect(await run('purge --yes')).toEqual({ rows: ['✓ a destroyed', '✓ home done'], showsAccelerator: false });
  } finally {
    await lab.close();
  }
});
