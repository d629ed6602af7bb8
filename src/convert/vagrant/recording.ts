// The request to the recorder in vagrant/, its answer, and readers for the Ruby values in it.
import * as z from 'zod';
import { isMapping, type Options } from '../values.ts';

export const providers = ['virtualbox', 'libvirt'] as const;
export type Provider = (typeof providers)[number];

export interface RecorderRequest {
  /** The absolute path of the Vagrantfile. */
  readonly file: string;
  /** Null lets the file decide. */
  readonly provider: Provider | null;
  /** The whole environment of the file. */
  readonly env: Readonly<Record<string, string>>;
  /** The real home directory. The file learns only which files exist in its `.ssh`. */
  readonly userHome: string;
  /** An empty directory that receives the file's writes. */
  readonly scratchDirectory: string;
  readonly timeoutSeconds: number;
  readonly maxMachines: number;
}

const locationSchema = z.object({ file: z.string(), line: z.number() });

const leafCallSchema = z.object({ name: z.string(), args: z.array(z.unknown()), at: locationSchema });

/** An assignment is a call with one argument. `block` holds the calls on the object that the block received. */
const callSchema = leafCallSchema.extend({ block: z.array(leafCallSchema).optional() });
export type Call = z.infer<typeof callSchema>;

const machineSchema = z.object({
  name: z.string(),
  options: z.record(z.string(), z.unknown()),
  at: locationSchema,
  /** The calls of each block that applies to the machine, in the order in which Vagrant merges them. */
  layers: z.array(z.array(callSchema)),
});
export type RecordedMachine = z.infer<typeof machineSchema>;

const effectSchema = z.object({
  kind: z.enum(['command', 'query', 'answered_query', 'write', 'home_lookup', 'key_read', 'plugin']),
  subject: z.string(),
  at: locationSchema,
});
export type HostEffect = z.infer<typeof effectSchema>;

const observationsSchema = z.object({
  effects: z.array(effectSchema),
  /** The environment variables that the file read without having set them. */
  variables: z.array(z.object({ name: z.string(), at: locationSchema })),
  /** The absolute paths of the files that it read or loaded. */
  files: z.array(z.string()),
});

const recordingSchema = observationsSchema.extend({ provider: z.enum(providers), machines: z.array(machineSchema) });
export type Recording = z.infer<typeof recordingSchema>;

export const answerSchema = z.union([
  observationsSchema.extend({ error: z.object({ at: locationSchema, message: z.string() }) }),
  recordingSchema,
]);

/** The hash that ends the arguments of a call. */
export function optionsOf({ args }: Call): Options {
  const last = args.at(-1);
  return isMapping(last) ? last : {};
}

/** Ruby's `to_s`. A symbol has already become a string. */
export function textOf(value: unknown): string {
  if (value === null || value === undefined) return '';
  return typeof value === 'string' ? value : JSON.stringify(value);
}

/** Ruby's `Array()`. */
export function listOf(value: unknown): readonly unknown[] {
  if (value === null || value === undefined) return [];
  return Array.isArray(value) ? value : [value];
}

export function isTruthy(value: unknown): boolean {
  return value !== null && value !== undefined && value !== false;
}
