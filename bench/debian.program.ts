import { execFileSync } from 'node:child_process';
import { prepareDebianImage } from '../test/lab/debian-image.ts';
import { openLab } from '../test/lab/open-lab.ts';
import { baselineVm, timed } from './baseline.ts';
import { openVagrant, type VagrantPeer, vagrantSkipReason } from './vagrant/peer.ts';

/**
 * Measures the `exec`, `restore`, `resume` and `vagrant` rows, which share one boot of a Debian node. The arguments are
 * the number of rounds and the selected rows. Prints the times as JSON.
 */
const rounds = Number(process.argv[2]);
const selected = new Set(process.argv.slice(3));
const execsPerRound = 5;
const manifest = `all:
  vars: { vm_image: local-debian, vm_cpu: 1, vm_mem: 1GiB, vm_disk: 8GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: meta }
`;
/** A file in the guest's memory. Deleting it fails unless the saved memory was loaded. */
const marker = '/run/bench-marker';

/** Paddock or Vagrant. */
interface Tool {
  readonly run: VagrantPeer['run'];
  readonly remoteArgs: (command: string) => string[];
  readonly restoreArgs: string[];
  /** Milliseconds, by measurement. */
  readonly times: Record<string, number[]>;
}

const skipReason = selected.has('vagrant') ? vagrantSkipReason() : null;
if (skipReason !== null) selected.delete('vagrant');
const results = { paddock: {}, vagrant: {}, logins: [] as number[], skipReason };
if (selected.size > 0) await measureSelected();
process.stdout.write(`${JSON.stringify(results)}\n`);

async function measureSelected(): Promise<void> {
  const lab = openLab({ manifest, cache: prepareDebianImage(), isolateNetwork: true });
  const paddock: Tool = {
    run: lab.run,
    remoteArgs: (command) => ['exec', 'meta', '--', ...command.split(' ')],
    restoreArgs: ['snapshot', 'restore', 'bench', '--yes'],
    times: results.paddock,
  };
  try {
    await measureFirstUp(paddock);
    if (selected.has('exec')) await measureExec(paddock, baselineVm(lab, lab.vms()[0]).login);
    if (selected.has('vagrant')) await compareWithVagrant(paddock, await openVagrant(lab));
    else if (selected.has('restore')) await measureRestore([paddock]);
    if (selected.has('resume')) await measureResume(paddock);
  } finally {
    await lab.close();
  }
}

async function compareWithVagrant(paddock: Tool, peer: VagrantPeer): Promise<void> {
  const vagrant: Tool = {
    run: peer.run,
    remoteArgs: (command) => ['ssh', '--no-tty', '-c', command],
    restoreArgs: ['snapshot', 'restore', 'bench', '--no-provision'],
    times: results.vagrant,
  };
  const tools = [paddock, vagrant];
  try {
    // Vagrant's first command sets up its home directory.
    await run(vagrant, ['status']);
    await measureFirstUp(vagrant);
    for (let round = 0; round < rounds; round += 1) {
      for (const tool of tools) await measure(tool, 'noopUp', ['up']);
      for (const tool of tools) await measure(tool, 'status', ['status']);
      for (const tool of tools) await measure(tool, 'remote', tool.remoteArgs('true'));
    }
    await measureRestore(tools);
  } finally {
    await peer.close();
  }
}

async function measureFirstUp(tool: Tool): Promise<void> {
  // A virtualized host may have released its free memory. Fault it back in, so that both tools start equal.
  execFileSync('dd', ['if=/dev/zero', 'of=/dev/null', 'bs=1536M', 'count=1'], { stdio: 'ignore' });
  await measure(tool, 'firstUp', ['up']);
  await run(tool, tool.remoteArgs('cloud-init status --wait'));
}

async function measureExec(tool: Tool, login: () => Promise<unknown>): Promise<void> {
  for (let sample = 0; sample < execsPerRound * rounds; sample += 1) {
    await measure(tool, 'exec', tool.remoteArgs('true'));
    results.logins.push(await timed(login));
  }
}

async function measureRestore(tools: readonly Tool[]): Promise<void> {
  for (const tool of tools) {
    await run(tool, tool.remoteArgs(`sudo touch ${marker}`));
    await run(tool, ['snapshot', 'save', 'bench']);
    await run(tool, tool.remoteArgs(`sudo rm ${marker}`));
  }
  for (let round = 0; round < rounds; round += 1) {
    for (const tool of tools) {
      await measure(tool, 'restore', tool.restoreArgs);
      await run(tool, tool.remoteArgs(`sudo rm ${marker}`));
    }
  }
}

async function measureResume(tool: Tool): Promise<void> {
  for (let round = 0; round < rounds; round += 1) {
    await run(tool, tool.remoteArgs(`sudo touch ${marker}`));
    await run(tool, ['suspend']);
    await measure(tool, 'resume', ['resume']);
    await run(tool, tool.remoteArgs(`sudo rm ${marker}`));
  }
}

async function measure(tool: Tool, name: string, args: readonly string[]): Promise<void> {
  tool.times[name] ??= [];
  tool.times[name].push(await timed(() => run(tool, args)));
}

async function run(tool: Tool, args: readonly string[]): Promise<void> {
  const { exit, stdout, stderr } = await tool.run(args, { timeoutMs: 1_800_000 });
  if (exit !== 0) throw new Error(`${args.join(' ')} exited with ${exit}:\n${stdout}${stderr}`);
}
