// The `image commit` command, which saves a node's root disk as a standalone image. The disk is copied as it is: a node
// that is made from the image removes the source's identity at its first boot (qemu/guest/set-up-disown.sh).
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { StoredImage } from '../../core/image/records.ts';
import { selectNodes } from '../../core/plan/desired.ts';
import type { LabState, MachineRecord } from '../../core/state/model.ts';
import { originPrefix } from '../../engine/copies/committed-images.ts';
import { freezeLab } from '../../engine/copies/freeze.ts';
import { requireState } from '../../engine/runtime/mutation.ts';
import type { EnginePorts } from '../../engine/runtime/ports.ts';
import { orDiskFull } from '../../engine/steps/disk-full.ts';
import type { LabRequest } from '../specs.ts';

const command = 'image commit';

/** A running node is paused while its disks are saved. A failure or a crash leaves no image. */
export async function commitImage(
  ports: EnginePorts,
  request: LabRequest<'image commit'>,
): Promise<Result<StoredImage>> {
  const { node, snapshot } = request;
  const state = await requireState(ports, command);
  if (!state.ok) return state;
  const machine = findMachine(state.value, node);
  if (!machine.ok) return markNothingChanged(machine);
  const image = {
    name: request.name.replace(/^local-/u, ''),
    arch: machine.value.arch,
    boot: machine.value.firmware,
    origin: `${originPrefix}${node}${snapshot === null ? '' : `, snapshot ${snapshot}`}`,
  };
  return ports.images.create(image, (directory) => writeRootDisk(ports, request, directory));
}

function findMachine(state: LabState, node: string): Result<MachineRecord> {
  const selected = selectNodes([node], { nodes: Object.values(state.nodes), skipped: [] });
  if (!selected.ok) return selected;
  const record = state.nodes[node];
  if (record === undefined) throw new Error(`selected node ${node} has no record`);
  const { name, phase, machine, guest, origin } = record;
  if (machine === null || phase === 'creating' || phase === 'destroyed')
    return fail(failure('not_created', { nodes: [name], next: [['up', name]] }));
  // Only the marker that setup writes tells a new node that its disk holds another node's keys.
  if (guest === null && origin === undefined) return fail(failure('guest_never_set_up', { node: name }));
  return ok(machine);
}

/** Merges the frozen root disk with its base image, and returns the path of the result. */
async function writeRootDisk(
  ports: EnginePorts,
  { node, snapshot, signal }: LabRequest<'image commit'>,
  staging: string,
): Promise<Result<string>> {
  const directory = `${staging}/frozen`;
  const frozen = await freezeLab(ports, { command, snapshot, scope: [node], contents: 'disks', directory, signal });
  if (!frozen.ok) return frozen;
  const layer = frozen.value.nodes[0]?.disks.find(({ disk }) => disk === null);
  if (layer === undefined) throw new Error(`${node} was frozen without its root disk`);
  const to = `${staging}/image.qcow2`;
  const onBegin = (): void => {
    ports.events.emit({ kind: 'note', text: `${node}: writing the image` });
  };
  const file = `${directory}/${layer.file}`;
  const written = await ports.hypervisor.exportImage({ file, snapshot: null, format: 'qcow2', to, onBegin, signal });
  return orDiskFull({ ports }, ports.layout.cache, written.ok ? ok(to) : written);
}
