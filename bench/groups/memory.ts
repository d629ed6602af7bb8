// The memory of the engine, with fake VMs.
import { openFakeLab } from '../../test/crash/fake-lab.ts';
import { minimumSamples } from '../comparison.ts';
import { peakMemoryMiB } from '../labs.ts';
import type { Measurement, Suite } from '../runner.ts';
import { targets } from '../targets.mjs';

export function memorySuites(): Suite[] {
  return [[memory()]];
}

/** The memory of the fake VMs is not counted. */
function memory(): Measurement {
  const hosts = Array.from({ length: 20 }, (_, index) => `    10.10.10.${index + 10}: { nodename: n${index} }`);
  const manifest = `all:
  vars: { vm_image: local-empty, vm_cpu: 1, vm_mem: 128MiB, vm_disk: 16MiB, vm_disks: [] }
  hosts:
${hosts.join('\n')}
`;
  return {
    groups: ['memory'],
    rounds: minimumSamples,
    rows: [{ name: 'Peak memory of up with 20 nodes', series: 'peak', unit: 'MiB', target: targets.memory }],
    open: (subject) => async () => {
      const { program } = subject.build;
      const { lab, env, close } = await openFakeLab(manifest, program);
      subject.defer(close);
      subject.record('peak', await peakMemoryMiB(lab.with({ env }), program, ['up']));
      await close();
    },
  };
}
