// Prints the name of each VM below the working directory, and whether its QEMU reports that KVM is enabled.
import { readFileSync } from 'node:fs';
import { createConnection } from 'node:net';
import { createInterface } from 'node:readline';
import { vmProcesses } from '../lab/processes/vm-processes.ts';

const answers = [];
for (const { pid, name } of vmProcesses(process.cwd())) {
  const [, path] = /socket,id=probe,path=([^,]+)/u.exec(readFileSync(`/proc/${pid}/cmdline`, 'utf8'))!;
  const monitor = createConnection(path!);
  monitor.write('{"execute":"qmp_capabilities"}\n{"execute":"query-kvm","id":"kvm"}\n');
  for await (const line of createInterface({ input: monitor })) {
    const reply = JSON.parse(line);
    if (reply.id !== 'kvm') continue;
    answers.push({ name, kvm: reply.return.enabled });
    break;
  }
  monitor.destroy();
}
process.stdout.write(JSON.stringify(answers));
