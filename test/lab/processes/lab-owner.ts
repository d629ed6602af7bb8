import { oneNode } from '../two-nodes.ts';

/**
 * A program with a lab and a clone that have `disposeOnExit`. It kills its own process group while a command hangs, the
 * clone ignores a shutdown, and a second clone is starting. Just before that, it prints the output of its earlier calls.
 */
export function killedOwner(library: string, options: object = {}): readonly string[] {
  const settings = { manifest: oneNode, temporary: true, disposeOnExit: true, ...options };
  const script = `(async () => {
    const lab = await require(${JSON.stringify(library)}).openLab(${JSON.stringify(settings)});
    await lab.up();
    await lab.snapshots.save('clean');
    const node = lab.node('meta');
    await node.exec(['touch', '/root/later'], { sudo: true });
    await lab.snapshots.restore('clean', { yes: true, wait: false });
    const outputs = [];
    for (const A of ['1', '2', '3'])
      outputs.push((await node.exec(['sh', '-c', 'echo $A $PWD late*'], { env: { A }, cwd: '/root', sudo: true })).stdout);
    outputs.push((await node.logs()).length > 0);
    const copy = await lab.clone({ snapshot: 'clean' });
    await copy.node('meta').exec(['sed', '-i', '1a sleep 600', '/etc/init.d/shutdown'], { sudo: true });
    node.exec(['sleep', '600']);
    const reach = (action, call) => new Promise((resolve) => call((event) => event.action === action && resolve()));
    await reach('stop_vm', (onEvent) => copy.stop({ onEvent }).then(() => outputs.push('stopped')));
    await reach('start_vm', (onEvent) => lab.clone({ snapshot: 'clean', diskOnly: true, onEvent }));
    process.stdout.write(JSON.stringify(outputs), () => process.kill(0, 'SIGKILL'));
  })()`;
  return ['setsid', '--wait', 'node', '-e', script];
}

export const ownerOutput = JSON.stringify(['1 /root late*\n', '2 /root late*\n', '3 /root late*\n', true]);
