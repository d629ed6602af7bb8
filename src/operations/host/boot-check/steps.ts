// The steps of `doctor --boot`. Each uses the ordinary operations, and then checks the result inside a guest.
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { displaySize } from '../../../core/base/text.ts';
import { fail, failure, ok, type Result } from '../../../core/errors/result.ts';
import type { StoredImage } from '../../../core/image/records.ts';
import { miniImage } from '../../../core/manifest/presets.ts';
import { bytesPerUnit } from '../../../core/spec/units.ts';
import type { LabName, TrialLab } from './trial-lab.ts';

export interface Trial {
  readonly lab: TrialLab;
  /** The name that the user gave. */
  readonly selector: string;
  readonly image: StoredImage;
  /** Without it, shares fall back to 9p. */
  readonly hasVirtiofs: boolean;
  /** Records a guest's system and its SELinux denials. */
  readonly observe: (node: string, lab?: LabName) => Promise<void>;
}

/** Returns a short description of what worked. */
type TrialCheck = (trial: Trial) => Promise<Result<string>>;

const addresses = { meta: '10.10.10.10', peer: '10.10.10.11' };
const addedMemoryMib = 512;
const snapshotName = 'trial';

/** `timeoutSeconds` limits the whole `up`. */
export async function boot(trial: Trial, timeoutSeconds: number | null): Promise<Result<string>> {
  const { lab, selector } = trial;
  const { memoryMib, rootGib } = sizesOf(trial);
  const sizes = { vm_cpu: 1, vm_mem: `${memoryMib}MiB`, vm_disk: `${rootGib}GiB` };
  await lab.edit(
    { vm_image: selector, ...sizes, vm_disks: [{ path: '/data', size: '1GiB' }] },
    { [addresses.meta]: { nodename: 'meta' }, [addresses.peer]: { nodename: 'peer' } },
  );
  const timeout = timeoutSeconds === null ? new AbortController().signal : AbortSignal.timeout(timeoutSeconds * 1000);
  const report = await lab.change(lab.operations.up({ file: lab.manifestFile }, lab.context('lab', timeout)));
  if (!report.ok && timeout.aborted)
    return fail(
      failure('boot_check_failed', {
        problem: `the nodes were not ready within ${timeoutSeconds ?? 0} s. If the host is slow, raise --timeout`,
      }),
    );
  if (!report.ok) return report;
  await trial.observe('peer');
  return ok(`two nodes with ${report.value.nodes[0]?.accelerator?.name ?? 'an unknown accelerator'}`);
}

/** The steps after the boot. A failure of one does not stop the others. */
export const labSteps: ReadonlyMap<string, TrialCheck> = new Map([
  ['network', checkNetwork],
  ['data disk', checkDataDisk],
  ['share', checkShare],
  ['provision', checkProvisioning],
  ['resize', checkResize],
  ['snapshot', checkSnapshot],
  ['clone', checkClone],
]);

/** The smallest nodes that boot a full distribution. Live memory growth needs 512 MiB. */
function sizesOf({ image }: Trial): { readonly memoryMib: number; readonly rootGib: number } {
  return {
    memoryMib: image.alias === miniImage ? 512 : 1536,
    rootGib: Math.ceil(image.virtualSizeBytes / bytesPerUnit.GiB) + 1,
  };
}

async function checkNetwork({ lab }: Trial): Promise<Result<string>> {
  const name = await lab.run('meta', 'log in to peer by its name', 'ssh -n -o BatchMode=yes peer uname -n');
  return confirm(name, 'peer', 'meta logs in to peer over the private network');
}

async function checkDataDisk({ lab }: Trial): Promise<Result<string>> {
  const script = `type=$(awk '$2 == "/data" { print $3 }' /proc/mounts)
    [ -n "$type" ] || { echo 'the disk is not mounted' >&2; exit 1; }
    sudo -n touch /data/file; echo "$type"`;
  const type = await lab.run('meta', 'write to /data', script);
  return type.ok ? ok(`${type.value} at /data`) : type;
}

/**
 * Also covers a second boot, in which the guest mounts its data disk by itself. The peer is then destroyed, because an
 * old QEMU or virtiofsd cannot save the memory of a node with a virtiofs share.
 */
async function checkShare(trial: Trial): Promise<Result<string>> {
  const { lab } = trial;
  const result = await useShare(trial);
  await trial.observe('peer');
  await lab.edit({}, { [addresses.peer]: null });
  const request = { nodes: ['peer'], yes: true, force: true };
  const destroyed = await lab.change(lab.operations.destroy(request, lab.context()));
  return destroyed.ok ? result : destroyed;
}

async function useShare({ lab, hasVirtiofs }: Trial): Promise<Result<string>> {
  const host = lab.shareDirectory;
  await mkdir(host, { mode: 0o700 });
  await writeFile(join(host, 'from-host'), 'shared');
  // Writing through 9p needs a login user with the host's uid.
  await lab.edit({}, { [addresses.peer]: { vm_shares: [{ host, guest: '/shared', readonly: !hasVirtiofs }] } });
  const request = { file: lab.manifestFile, nodes: ['peer'], shares: true };
  const reloaded = await lab.change(lab.operations.reload(request, lab.context()));
  if (!reloaded.ok) return reloaded;
  if (!hasVirtiofs)
    return confirm(await lab.run('peer', 'read the share', 'cat /shared/from-host'), 'shared', '9p, read-only');
  const copied = await lab.run('peer', 'use the share', 'cat /shared/from-host >/shared/from-guest');
  if (!copied.ok) return copied;
  const text = await readFile(join(host, 'from-guest'), 'utf8').catch(() => '');
  return confirm(ok(text), 'shared', 'virtiofs, both directions, after a restart');
}

async function checkProvisioning({ lab }: Trial): Promise<Result<string>> {
  await lab.edit({
    vm_provision: [{ name: 'trial', sudo: true, run: 'echo "$PADDOCK_NODE $(id -u)" >/etc/paddock-trial' }],
  });
  const provisioned = await lab.change(lab.operations.provision({ file: lab.manifestFile }, lab.context()));
  if (!provisioned.ok) return provisioned;
  return confirm(await lab.run('meta', "read the step's file", 'cat /etc/paddock-trial'), 'meta 0', 'one step as root');
}

async function checkResize(trial: Trial): Promise<Result<string>> {
  const { lab } = trial;
  const script = `cat /proc/sys/kernel/random/boot_id; grep -c ^processor /proc/cpuinfo
    awk '/^MemTotal/ { print $2 }' /proc/meminfo; df -Pk / /data | awk 'NR > 1 { print $2 }'`;
  const measure = (): Promise<Result<string>> => lab.run('meta', 'report its size', script);
  const before = await measure();
  if (!before.ok) return before;
  const { memoryMib, rootGib } = sizesOf(trial);
  const larger = { vm_cpu: 2, vm_mem: `${memoryMib + addedMemoryMib}MiB`, vm_disk: `${rootGib + 1}GiB` };
  await lab.edit({}, { [addresses.meta]: { ...larger, vm_disks: [{ path: '/data', size: '2GiB' }] } });
  const resized = await lab.change(lab.operations.resize({ file: lab.manifestFile, nodes: ['meta'] }, lab.context()));
  const after = resized.ok ? await measure() : resized;
  if (!after.ok) return after;
  const [[oldBoot, ...oldSizes], [newBoot, ...newSizes]] = [before.value.split('\n'), after.value.split('\n')];
  const unchanged = ['CPUs', 'memory', 'root file system', 'data disk'].filter(
    (_name, index) => !(Number(newSizes[index]) > Number(oldSizes[index])),
  );
  if (unchanged.length > 0)
    return fail(failure('boot_check_failed', { problem: `not grown in the guest: ${unchanged.join(', ')}` }));
  const memory = displaySize(addedMemoryMib * bytesPerUnit.MiB);
  return ok(`a CPU, ${memory} and both disks, ${oldBoot === newBoot ? 'live' : 'with a restart'}`);
}

/** /run is in memory, so its file shows that the guest continued instead of booting. */
const marks = '/etc/paddock-mark /run/paddock-mark';

async function checkSnapshot({ lab }: Trial): Promise<Result<string>> {
  const marked = await lab.run('meta', 'write a file', `sudo -n touch ${marks}`);
  const saved = marked.ok
    ? await lab.change(lab.operations['snapshot save']({ name: snapshotName }, lab.context()))
    : marked;
  const erased = saved.ok ? await lab.run('meta', 'delete a file', `sudo -n rm ${marks}`) : saved;
  const restored = erased.ok
    ? await lab.change(lab.operations['snapshot restore']({ name: snapshotName, yes: true }, lab.context()))
    : erased;
  const found = restored.ok ? await lab.run('meta', 'find its files after the restore', `ls ${marks}`) : restored;
  return found.ok ? ok('disks and memory saved and restored') : found;
}

async function checkClone({ lab, observe }: Trial): Promise<Result<string>> {
  const marked = await lab.run('meta', 'write a file', `sudo -n touch ${marks}`);
  await observe('meta');
  const cloned = marked.ok
    ? await lab.change(lab.operations.clone({ target: { home: lab.home('clone') } }, lab.context()))
    : marked;
  if (!cloned.ok) return cloned;
  const found = await lab.run('meta', 'find its files in the clone', `ls ${marks}`, 'clone');
  await observe('meta', 'clone');
  return found.ok ? ok('the copy continues from memory') : found;
}

function confirm(actual: Result<string>, expected: string, detail: string): Result<string> {
  if (!actual.ok) return actual;
  const problem = `expected ${JSON.stringify(expected)}, but got ${JSON.stringify(actual.value)}`;
  return actual.value === expected ? ok(detail) : fail(failure('boot_check_failed', { problem }));
}
