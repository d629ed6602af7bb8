// Encodes and decodes the JSON files of a lab: the checksummed state, node.json and operation.json.
import stringify from 'fast-json-stable-stringify';
import * as z from 'zod';
import type { NodeName, Sha256, Uuid } from '../base/primitives.ts';
import {
  type Infer,
  isRecord,
  nodeNamePattern,
  parseJson,
  recordOf,
  uuid,
  uuidPattern,
  validate,
} from '../base/schema.ts';
import { nodeFileFormat, withoutWorkingDirectory } from '../migrations/files.ts';
import { editAt, type Fields, isNewer, migrate } from '../migrations/migrate.ts';
import { stateFormat } from '../migrations/state.ts';
import { canonicalJson } from '../spec/spec.ts';
import { type LabState, machineRecordSchema, type NodeRecord, type Operation, operationSchema } from './model.ts';
import type { NodeIdentity } from './orphans.ts';
import { nonCurrentInstances } from './queries.ts';
import { fromStored, storedNodeSchema, type StoredState, storedStateSchema, toStored } from './stored-format.ts';

export type DecodedState =
  /** `schema` is the version in the file. `state` has been upgraded to the current version. */
  | { readonly kind: 'good'; readonly state: LabState; readonly schema: number }
  | { readonly kind: 'newer'; readonly writtenBy: string }
  | { readonly kind: 'damaged'; readonly problem: string };

const checksumPattern = /^\{"checksum":"([0-9a-f]{64})",/;

/** The canonical JSON that the checksum covers. Invalid state is a bug, and throwing keeps the last commit usable. */
export function stateJson(state: LabState): string {
  const stored = toStored(state);
  const checked = validate(storedStateSchema, stored, 'state');
  if (!checked.ok) throw new Error(`refusing to write invalid state: ${checked.error}`);
  return stringifyChanges(stored, recordDepth);
}

/** The level of a snapshot or a step in the state. */
const recordDepth = 3;
const encodedParts = new WeakMap<object, string>();

/** Like `stringify`, but reuses the text of unchanged objects down to `depth`. A command can commit a hundred times. */
function stringifyChanges(value: unknown, depth: number): string {
  if (typeof value !== 'object' || value === null) return stringify(value);
  const text = encodedParts.get(value) ?? (depth === 0 ? stringify(value) : joinParts(value, depth - 1));
  encodedParts.set(value, text);
  return text;
}

function joinParts(value: object, depth: number): string {
  if (!isRecord(value))
    return `[${Object.values(value)
      .map((each) => stringifyChanges(each, depth))
      .join(',')}]`;
  const keys = Object.keys(value).filter((key) => value[key] !== undefined);
  return `{${keys
    .sort()
    .map((key) => `${stringify(key)}:${stringifyChanges(value[key], depth)}`)
    .join(',')}}`;
}

/** The ASCII text that replaces the opening brace of the JSON in a state file. */
export function checksumPrefix(checksum: string): string {
  return `{"checksum":"${checksum}",`;
}

/** Decodes a state file of the current or an older schema. Damage is reported and never repaired. */
export function decodeStateFile(
  text: string,
  expected: {
    readonly version: number;
    readonly sha256: Sha256;
    /** The start of a file that is known to match the schema. A file with the same checksum matches it too. */
    readonly validHead?: string;
  },
): DecodedState {
  const value = parseJson(text);
  if (!isRecord(value)) return damaged('is not a JSON object');
  // Check the schema version first, because a newer format may store the checksum differently.
  if (isNewer(stateFormat, value)) return { kind: 'newer', writtenBy: String(value['writtenBy']) };
  const [prefix, checksum] = checksumPattern.exec(text) ?? [];
  if (prefix === undefined) return damaged('has no checksum');
  if (expected.sha256(`{${text.slice(prefix.length).trimEnd()}`) !== checksum)
    return damaged('the checksum does not match');
  const { checksum: _, ...stored } = value;
  if (stored['schema'] === stateFormat.current && expected.validHead?.startsWith(prefix) === true)
    return checkConsistency(stored as StoredState, expected.version, stateFormat.current);
  return validateState(stored, expected.version);
}

/** Upgrades and validates the fields of a state file. */
export function validateState(stored: Fields, version: number): DecodedState {
  const state = validate(storedStateSchema, migrate(stateFormat, stored), 'state');
  return state.ok ? checkConsistency(state.value, version, Number(stored['schema'])) : damaged(state.error);
}

function checkConsistency(stored: StoredState, version: number, schema: number): DecodedState {
  const state = fromStored(stored);
  const problem = findInconsistency(state, version);
  return problem === null ? { kind: 'good', state, schema } : damaged(problem);
}

function findInconsistency(state: LabState, version: number): string | null {
  if (state.version !== version) return `holds version ${state.version}`;
  const misplaced = Object.entries(state.nodes).find(([key, node]) => key !== node.name);
  if (misplaced !== undefined) return `state.nodes.${misplaced[0]}: holds ${misplaced[1].name}`;
  const mismatched = Object.keys(state.replacements).find((key) =>
    nonCurrentInstances(state, key).some(({ name }) => name !== key),
  );
  return mismatched === undefined ? null : `state.replacements.${mismatched}: holds another node`;
}

function damaged(problem: string): DecodedState {
  return { kind: 'damaged', problem };
}

/** The contents of node.json. */
export type NodeFile = Infer<typeof nodeFileSchema>;
const nodeFileSchema = storedNodeSchema
  .pick({
    uuid: true,
    name: true,
    createdAt: true,
    spec: true,
    madeFor: true,
    image: true,
    sshPort: true,
    firstShareTag: true,
    origin: true,
    macSeed: true,
  })
  .extend({
    format: z.literal(nodeFileFormat.current),
    deploymentId: uuid,
    machine: machineRecordSchema.pick({ type: true, arch: true, firmware: true }).nullable(),
    /** The UUID of each data disk, by DiskSpec.id. */
    disks: recordOf(/^[a-z][a-z0-9-]{0,31}$/, uuid),
    /** The disks that a `reload` was about to create. Their files may never have existed. */
    plannedDisks: z.array(z.string()).exactOptional(),
  });

/**
 * Encodes node.json, from which lost state can be rebuilt. A resumed creation recognizes its own file with
 * `isSameNodeFile`, so the JSON is canonical and omits values that change between attempts.
 */
export function encodeNodeFile(record: NodeRecord, deploymentId: Uuid): string {
  return `${canonicalJson(toNodeFile(record, deploymentId))}\n`;
}

function toNodeFile(record: NodeRecord, deploymentId: Uuid): NodeFile {
  const { uuid, name, spec, createdAt, labSettings, machine, image, sshPort, disks } = record;
  const plannedDisks = disks
    .filter(({ state }) => record.phase === 'committed' && state === 'pending')
    .map(({ disk }) => disk);
  return {
    format: nodeFileFormat.current,
    deploymentId,
    uuid,
    name,
    createdAt,
    spec,
    madeFor: labSettings,
    // The accelerator is omitted because each start selects it again.
    machine: machine === null ? null : { type: machine.type, arch: machine.arch, firmware: machine.firmware },
    image,
    sshPort,
    ...(record.firstShareTag === undefined ? {} : { firstShareTag: record.firstShareTag }),
    ...(record.origin && { origin: record.origin }),
    ...(record.macSeed && { macSeed: record.macSeed }),
    disks: Object.fromEntries(disks.map(({ disk, diskUuid }) => [disk, diskUuid])),
    ...(plannedDisks.length > 0 && { plannedDisks }),
  };
}

/** True if a stored node.json of any format has the contents that `encodeNodeFile` returned. */
export function isSameNodeFile(stored: string | null, encoded: string): boolean {
  return stringify(migrate(nodeFileFormat, parseJson(stored ?? ''))) === stringify(parseJson(encoded));
}

export function decodeNodeFile(content: string): NodeFile | { readonly problem: string } {
  const value = parseJson(content);
  if (!isRecord(value)) return { problem: 'is not a JSON object' };
  if (isNewer(nodeFileFormat, value)) return { problem: 'needs a newer Paddock' };
  const file = validate(nodeFileSchema, migrate(nodeFileFormat, value), 'node');
  if (!file.ok) return { problem: file.error };
  return file.value.spec.name === file.value.name ? file.value : { problem: 'names two nodes' };
}

/** The instance that owns a node directory, and the UUIDs of its data disks. */
export interface DirectoryOwner extends NodeIdentity {
  readonly disks: readonly Uuid[];
}

/** Reads only the identity from node.json, tolerating other invalid fields. Returns null without a name and UUID. */
export function decodeDirectoryOwner(text: string): DirectoryOwner | null {
  const value = parseJson(text);
  if (!isRecord(value)) return null;
  const { name, uuid: id, deploymentId, disks } = value;
  if (typeof name !== 'string' || !nodeNamePattern.test(name) || !isUuid(id)) return null;
  return {
    name: name as NodeName,
    uuid: id,
    deploymentId: isUuid(deploymentId) ? deploymentId : null,
    disks: isRecord(disks) ? Object.values(disks).filter(isUuid) : [],
  };
}

function isUuid(value: unknown): value is Uuid {
  return typeof value === 'string' && uuidPattern.test(value);
}

export function decodeOperation(text: string): Operation | { readonly problem: string } {
  const operation = validate(operationSchema, editAt(parseJson(text), [], withoutWorkingDirectory), 'operation');
  return operation.ok ? operation.value : { problem: operation.error };
}
