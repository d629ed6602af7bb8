// A frozen lab: the description of a lab at one instant, from which copies are made. Its files are in one directory.
// Clones, templates and archives all use this form.
import * as z from 'zod';
import { flag, type Infer, matching, nodeName, nonNegativeInt, positiveInt, text, uuid } from '../base/schema.ts';
import { sharedPolicySchema } from '../spec/spec.ts';
import { frozenFileSchema } from '../state/frozen-files.ts';
import { appliedNodeSchema, labRecordSchema, machineRecordSchema } from '../state/model.ts';
import { inheritanceSchema } from '../state/origin.ts';
import { diskMarksSchema } from '../state/outputs.ts';
import { labPaths } from '../state/paths.ts';
import { withLostHandlers } from '../state/provisioning.ts';
import { nodeProvisioningSchema } from '../state/step-records.ts';

export type FrozenNode = Infer<typeof frozenNodeSchema>;
const frozenNodeSchema = inheritanceSchema.extend({
  /** Has the sizes of the frozen instant. */
  applied: appliedNodeSchema,
  labSettings: sharedPolicySchema,
  machine: machineRecordSchema,
  image: z.strictObject({ selector: text, digest: matching(/^sha256:[0-9a-f]{64}$/u, 'a SHA-256 digest') }),

  wasRunning: flag,
  /** The root disk, whose `disk` is null, and every data disk. */
  disks: z.array(
    z.strictObject({
      disk: text.nullable(),
      sizeBytes: positiveInt,
      marks: diskMarksSchema,
      file: frozenFileSchema('layer'),
    }),
  ),

  firstShareTag: nonNegativeInt,
  /** Present if it differs from the lab's, as in a node that was rebuilt from the template of another lab. */
  macSeed: uuid.exactOptional(),
  provisioning: nodeProvisioningSchema.exactOptional(),
  bootTimeoutSeconds: positiveInt.exactOptional(),
  hasImageOverride: z.literal(true).exactOptional(),
  guestSshPorts: z.array(positiveInt).exactOptional(),
});

export type FrozenLab = Infer<typeof frozenLabSchema>;
export const frozenLabSchema = z.strictObject({
  ...sharedPolicySchema.shape,
  control: nodeName.nullable(),
  groups: labRecordSchema.shape.groups,
  serverAddresses: labRecordSchema.shape.serverAddresses,
  loopbackPorts: labRecordSchema.shape.loopbackPorts,
  /** The MAC addresses derive from this value. */
  macSeed: uuid,
  nodes: z.array(frozenNodeSchema),
});

/** The names of all files in the directory of a frozen lab, including its base images. */
export function frozenFiles({ nodes }: Pick<FrozenLab, 'nodes'>): readonly string[] {
  const names = nodes.flatMap(({ image, disks, firmwareVars, userData, memory }) => [
    baseImageName(image.digest),
    ...disks.map(({ file }) => file),
    ...[firmwareVars, userData, memory?.file ?? null, memory?.loginKey ?? null].filter((name) => name !== null),
  ]);
  return [...new Set(names)];
}

export function baseImageName(digest: string): string {
  return labPaths.baseImage(digest).replace(/^.*\//u, '');
}

/** Archives and templates omit them. */
export function withoutLostHandlers(lab: FrozenLab): FrozenLab {
  return { ...lab, nodes: lab.nodes.map((node) => withLostHandlers(node, [])) };
}
