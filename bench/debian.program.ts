import { join } from 'node:path';
import { prepareDebianImage } from '../test/lab/debian-image.ts';
import { type Lab, openLab } from '../test/lab/open-lab.ts';
import { baselineVm, timed } from './baseline.ts';
import { debianManifest, type Runner, run, warmMemory } from './labs.ts';
import { openVagrant, type VagrantPeer, vagrantSkipReason } from './vagrant/peer.ts';

/**
 * Measures the `exec`, `restore`, `resume`, `clone`, `vagrant-up` and `vagrant` groups. Each boot of a new Debian node is a
 * sample of the first `up`, and the last node serves all other measurements. The arguments are the number of rounds, the number
 * of boots and the selected groups. Prints the times as JSON.
 * In each pair of boots, Paddock is first, and its guest is idle while Vagrant boots. The other commands alternate between the
 * tools after cloud-init has finished. Every restore rewinds a running node, and a clone's source keeps running.
 */
const rounds = Number(process.argv[2]);
const boots = Number(process.argv[3]);
const selected = new Set(process.argv.slice(4));
const execsPerRound = 5;
const warmMiB = 1536;
/** A file in the guest's memory. Deleting it fails unless the saved memory was loaded. */
const marker = '/run/bench-marker';

/** Paddock or Vagrant. */
interface Tool extends Runner {
  readonly remoteArgs: (command: string) => string[];
  /** The arguments of each way to restore, by measurement. */
  readonly restores: Record<string, string[]>;
  /** Milliseconds, by measurement. */
  readonly times: Record<string, number[]>;
}

if (selected.has('vagrant')) selected.add('vagrant-up');
const skipReason = selected.has('vagrant-up') ? vagrantSkipReason() : null;
if (skipReason !== null) for (const group of ['vagrant', 'vagrant-up']) selected.delete(group);
const results = { paddock: {}, vagrant: {}, logins: [] as number[], skipReason };
if (['restore', 'resume', 'clone', 'vagrant-up'].some((group) => selected.has(group))) {
  for (let boot = 1; boot < boots; boot += 1) await withNewGuests();
}
const onlyBoots = [...selected].every((group) => group === 'vagrant-up');
if (selected.size > 0) await withNewGuests(onlyBoots ? undefined : measureSelected);
process.stdout.write(`${JSON.stringify(results)}\n`);

/** Times the first `up` of each tool, and passes the tools to `use`, Paddock first. */
async function withNewGuests(use?: (lab: Lab, tools: readonly Tool[]) => Promise<void>): Promise<void> {
  const lab = openLab({ manifest: debianManifest, cache: prepareDebianImage(), isolateNetwork: true });
  let peer: VagrantPeer | undefined;
  try {
    const paddock = paddockTool(lab);
    const tools = [paddock];
    await measureFirstUp(paddock);
    if (selected.has('vagrant-up')) {
      await waitUntilIdle(paddock);
      peer = await openVagrant(lab);
      const vagrant = vagrantTool(peer);
      tools.push(vagrant);
      // Vagrant's first command sets up its home directory.
      await run(vagrant, ['status']);
      await measureFirstUp(vagrant);
    }
    await use?.(lab, tools);
  } finally {
    await peer?.close();
    await lab.close();
  }
}

function paddockTool(lab: Lab): Tool {
  const restore = ['snapshot', 'restore', 'bench', '--yes'];
  return {
    run: lab.run,
    remoteArgs: (command) => ['exec', 'meta', '--', ...command.split(' ')],
    restores: { restore, noWait: [...restore, '--no-wait'] },
    times: results.paddock,
  };
}

function vagrantTool(peer: VagrantPeer): Tool {
  return {
    run: peer.run,
    remoteArgs: (command) => ['ssh', '--no-tty', '-c', command],
    restores: { restore: ['snapshot', 'restore', 'bench', '--no-provision'] },
    times: results.vagrant,
  };
}

async function measureSelected(lab: Lab, tools: readonly Tool[]): Promise<void> {
  const [paddock] = tools;
  for (const tool of tools) await waitUntilIdle(tool);
  if (selected.has('exec')) await measureExec(paddock, baselineVm(lab, lab.vms()[0]).login);
  if (selected.has('vagrant')) await measureShortCommands(tools);
  if (selected.has('vagrant') || selected.has('restore')) await measureRestores(tools);
  if (selected.has('resume')) await measureResume(paddock);
  if (selected.has('clone')) await measureClones(lab, paddock);
}

async function measureFirstUp(tool: Tool): Promise<void> {
  warmMemory(warmMiB);
  await measure(tool, 'firstUp', ['up']);
}

async function measureExec(tool: Tool, login: () => Promise<unknown>): Promise<void> {
  for (let sample = 0; sample < execsPerRound * rounds; sample += 1) {
    await measure(tool, 'exec', tool.remoteArgs('true'));
    results.logins.push(await timed(login));
  }
}

async function measureShortCommands(tools: readonly Tool[]): Promise<void> {
  for (let round = 0; round < rounds; round += 1) {
    for (const tool of tools) await measure(tool, 'noopUp', ['up']);
    for (const tool of tools) await measure(tool, 'status', ['status']);
    for (const tool of tools) await measure(tool, 'remote', tool.remoteArgs('true'));
  }
}

async function measureRestores(tools: readonly Tool[]): Promise<void> {
  for (const tool of tools) {
    await runInGuest(tool, `sudo touch ${marker}`);
    await run(tool, ['snapshot', 'save', 'bench']);
    await runInGuest(tool, `sudo rm ${marker}`);
  }
  for (let round = 0; round < rounds; round += 1) {
    for (const tool of tools) {
      for (const [name, args] of Object.entries(tool.restores)) await measureUntilAnswer(tool, name, args);
    }
  }
}

async function measureResume(tool: Tool): Promise<void> {
  for (let round = 0; round < rounds; round += 1) {
    await runInGuest(tool, `sudo touch ${marker}`);
    await run(tool, ['suspend']);
    await measureUntilAnswer(tool, 'resume', ['resume']);
  }
}

/** The first clone of a snapshot also freezes its disk, so each of those samples has a new snapshot. */
async function measureClones(lab: Lab, source: Tool): Promise<void> {
  const env = { PADDOCK_HOME: join(lab.folder, '.paddock-labs', 'copy') };
  const copy = { ...source, run: (args, options) => lab.run(args, { ...options, env }) };
  const measureClone = async (name: string, snapshot: string): Promise<void> => {
    warmMemory(warmMiB);
    await measureUntilAnswer(source, name, ['clone', 'copy', '--snapshot', snapshot], copy);
    await run(copy, ['purge', '--yes']);
  };
  await runInGuest(source, `sudo touch ${marker}`);
  for (let round = 0; round < rounds; round += 1) {
    if (round > 0) await run(source, ['snapshot', 'delete', 'unwritten', '--yes']);
    await run(source, ['snapshot', 'save', 'unwritten']);
    await measureClone('clone', 'unwritten');
  }
  // Direct writes keep the data out of the guest's memory, so that only the disk differs.
  const write =
    'head -c 16M /dev/urandom >/run/part; for i in $(seq 0 127); do dd if=/run/part of=/var/large bs=16M seek=$i oflag=direct status=none; done; rm /run/part';
  await run(source, ['exec', 'meta', '--', 'sudo', 'sh', '-ec', write]);
  await run(source, ['snapshot', 'save', 'written']);
  await measureClone('firstCloneWritten', 'written');
  for (let round = 0; round < rounds; round += 1) {
    await measureClone('secondClone', 'unwritten');
    await measureClone('secondCloneWritten', 'written');
  }
}

/**
 * Records the time until the command exits as `NAMEExit`, and the time until the guest has run `true` as `NAME`.
 * `NAMEFirstExec` is the difference, and `NAMERepeatedExec` is the time of a later `true`.
 */
async function measureUntilAnswer(tool: Tool, name: string, args: readonly string[], guest = tool): Promise<void> {
  const exitMs = await measure(tool, `${name}Exit`, args);
  record(tool, name, exitMs + (await measure(guest, `${name}FirstExec`, guest.remoteArgs('true'))));
  await runInGuest(guest, `sudo rm ${marker}`);
  await measure(guest, `${name}RepeatedExec`, guest.remoteArgs('true'));
}

async function measure(tool: Tool, name: string, args: readonly string[]): Promise<number> {
  const elapsedMs = await timed(() => run(tool, args));
  record(tool, name, elapsedMs);
  return elapsedMs;
}

function record(tool: Tool, name: string, elapsedMs: number): void {
  tool.times[name] ??= [];
  tool.times[name].push(elapsedMs);
}

async function waitUntilIdle(tool: Tool): Promise<void> {
  await runInGuest(tool, 'cloud-init status --wait');
}

async function runInGuest(tool: Tool, command: string): Promise<void> {
  await run(tool, tool.remoteArgs(command));
}
