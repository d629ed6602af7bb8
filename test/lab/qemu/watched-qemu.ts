import { once } from 'node:events';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Lab } from '../open-lab.ts';
import { installQemuWrapper } from './wrapper.ts';

/**
 * Gives each VM that is started with `path` an extra monitor, and collects the events that QEMU sends on it. `LAUNCH`
 * and `EXIT` mark the start and the end of that monitor.
 */
export async function watchQemuEvents(lab: Lab) {
  const socket = join(lab.folder, 'events.sock');
  const events: { readonly name: string; readonly atMs: number }[] = [];
  const server = createServer((monitor) => {
    events.push({ name: 'LAUNCH', atMs: Date.now() });
    monitor.on('close', () => events.push({ name: 'EXIT', atMs: Date.now() }));
    monitor.write('{"execute":"qmp_capabilities"}\n');
    createInterface({ input: monitor })
      .on('error', () => undefined)
      .on('line', (line) => {
        const { event, timestamp } = JSON.parse(line);
        if (event !== undefined)
          events.push({ name: event, atMs: timestamp.seconds * 1000 + timestamp.microseconds / 1000 });
      });
  });
  await once(server.listen(socket).unref(), 'listening');
  const monitor = `-chardev socket,id=watch,path=${socket} -mon chardev=watch,mode=control`;
  const { path } = installQemuWrapper(
    lab,
    'watched',
    ({ real }) => `#!/bin/sh\ncase " $* " in *" -uuid "*) exec ${real} "$@" ${monitor} ;; esac\nexec ${real} "$@"\n`,
  );
  return { path, events };
}
