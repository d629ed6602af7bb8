import { spawn, spawnSync } from 'node:child_process';
import { join } from 'node:path';

const isRoot = process.getuid?.() === 0;
const namespaces = isRoot ? ['--net'] : ['--net', '--map-current-user', '--keep-caps'];
const startLoopback = 'PATH=$PATH:/usr/sbin:/sbin; ip link set lo up';

/** Ubuntu lets an ordinary user create a user namespace but denies its capabilities, so the probe uses a capability. */
export function canIsolateNetwork() {
  return spawnSync('unshare', [...namespaces, 'sh', '-c', startLoopback], { timeout: 20_000 }).status === 0;
}

/**
 * Creates a network namespace with only a loopback interface. `enter` is the command prefix that runs a program in it.
 * An ordinary user gets a user namespace as well, and keeps the same uid.
 */
export function openNetworkNamespace(directory: string) {
  const readyFile = join(directory, 'network-ready');
  // cat holds the namespace until its stdin closes, so it cannot outlive the test process.
  const hold = `${startLoopback} && touch "$0" && exec cat`;
  const holder = spawn('unshare', [...namespaces, 'sh', '-c', hold, readyFile], {
    stdio: ['pipe', 'ignore', 'inherit'],
  });
  const close = () => {
    holder.stdin.end();
  };
  const ready = spawnSync('sh', ['-c', 'until [ -e "$0" ]; do sleep 0.05; done', readyFile], { timeout: 20_000 });
  if (ready.status !== 0) {
    close();
    throw new Error('cannot create a network namespace; run as root or enable user namespaces');
  }
  const user = isRoot ? [] : ['--user', '--preserve-credentials'];
  return { enter: ['nsenter', '--target', String(holder.pid), '--net', ...user], close };
}
