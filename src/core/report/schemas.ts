// Schemas of the JSON output, published in schemas/.
import * as z from 'zod';
import type { Infer } from '../base/schema.ts';
import { changesReportSchema } from '../changes/report.ts';
import { manifestJsonSchema } from '../manifest/json-schema.ts';
import { effectsSchema } from '../plan/model.ts';
import { nodeSpecSchema } from '../spec/spec.ts';

/** The generator of each file that `npm run generate` writes. */
export const publishedSchemas: { readonly [file: string]: () => unknown } = {
  'changes.schema.json': () => jsonSchemaOf('changes', changesReportSchema),
  'destruction.schema.json': () => jsonSchemaOf('destroy --dry-run', destructionDocumentSchema),
  'disk-export.schema.json': () => jsonSchemaOf('disk export', diskExportSchema),
  'disk-list.schema.json': () => jsonSchemaOf('disk list', diskListSchema),
  'manifest.schema.json': manifestJsonSchema,
  'plan.schema.json': () => jsonSchemaOf('plan', planDocumentSchema),
  'recover.schema.json': () => jsonSchemaOf('recover', recoverDocumentSchema),
  'validate.schema.json': () => jsonSchemaOf('validate', validateDocumentSchema),
};

function jsonSchemaOf(command: string, schema: z.ZodType): unknown {
  return { title: `paddock ${command}`, ...z.toJSONSchema(schema) };
}

const validatedNode = nodeSpecSchema.omit({ control: true }).extend({
  // The branded name has no JSON Schema form.
  name: z.string(),
  protect: z.boolean(),
  ports: z.array(
    z.strictObject({
      hostAddress: z.string(),
      hostPort: z.int().describe('0 if Paddock picks the port'),
      guestPort: z.int(),
      guestAddress: z.string().exactOptional().describe('Absent for the management address'),
      protocol: z.literal('udp').exactOptional().describe('Absent for TCP'),
    }),
  ),
});

const hash = z.string().regex(/^[0-9a-f]{64}$/u);

const sourceSchema = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('file'), path: z.string(), sha256: hash }),
  z.strictObject({ kind: z.literal('stdin'), sha256: hash }),
  z.strictObject({ kind: z.literal('applied') }).describe('No manifest; the last applied configuration is used'),
]);

/** Lab-wide settings. */
const envelopeFields = {
  subnet: z.string(),
  user: z.string(),
  uid: z.union([z.enum(['host']), z.int()]).exactOptional(),
  arch: z.enum(['native', 'amd64', 'arm64']),
  image: z.string().describe('Default image selector'),
  accel: z.enum(['auto', 'kvm', 'hvf', 'tcg']),
  network: z.enum(['user', 'bridge']),
};

const noticesSchema = z
  .array(
    z.strictObject({
      level: z.enum(['warning', 'note']),
      reason: z.string(),
      at: z.strictObject({ file: z.string(), line: z.int(), column: z.int() }),
      message: z.string(),
    }),
  )
  .optional()
  .describe('Warnings and notes about the manifest; absent when there are none');

const missingImage = z.strictObject({
  image: z.string(),
  nodes: z.array(z.string()),
  status: z
    .enum(['download', 'build', 'unknown'])
    .describe('download or build: how up and recreate obtain the image. unknown: no image has this name, so they fail'),
  nearest: z.string().nullable().describe('For an unknown image, the most similar known name'),
});

const missingImagesSchema = z
  .array(missingImage)
  .optional()
  .describe('Images that are not in the cache; absent when there are none');

/** Output of `validate --json` for a valid manifest. */
export const validateDocumentSchema = z.strictObject({
  valid: z.literal(true),
  source: sourceSchema,
  envelope: z.strictObject(envelopeFields),
  nodes: z.array(validatedNode).describe('Managed nodes in manifest order, after inheritance and defaults'),
  skipped: z.array(z.strictObject({ name: z.string(), address: z.string() })),
  notices: noticesSchema,
  missingImages: missingImagesSchema,
});

export type ValidateDocument = Infer<typeof validateDocumentSchema>;

const qmp = z.enum(['ours', 'other_uuid', 'error_reply', 'silent', 'no_listener', 'not_asked']);
const process = z.enum([
  'ours',
  'absent',
  'zombie',
  'reused',
  'unreadable',
  'not_asked',
  'found_by_uuid',
  'other_home',
]);
const unknownWhy = z.enum(['probe_unavailable', 'identity_unverifiable', 'conflicting_evidence', 'other_home']);

const vm = z.discriminatedUnion('kind', [
  z.strictObject({
    kind: z.literal('running'),
    halt: z
      .strictObject({ cause: z.enum(['guest', 'panic', 'accelerator']), detail: z.string().nullable() })
      .optional(),
    qmp,
    process,
    paused: z.boolean(),
    pid: z.number().nullable(),
    movedFrom: z.string().optional().describe('The original lab directory, if it moved after the VM started'),
  }),
  z.strictObject({
    kind: z.literal('not_running'),
    why: z.enum(['other_boot', 'process_gone', 'never_started']),
    qmp,
    process,
  }),
  z.strictObject({
    kind: z.literal('unknown'),
    why: unknownWhy,
    qmp,
    process,
    detail: z.string(),
    trace: z
      .enum(['none', 'disk_in_use', 'unreadable'])
      .optional()
      .describe('Local evidence of a VM that cannot be probed. With the value none, the user may declare it stopped'),
  }),
]);

const file = z.discriminatedUnion('kind', [
  z.strictObject({
    kind: z.literal('right'),
    outputs: z.record(z.string(), z.union([z.string(), z.number(), z.boolean(), z.null()])),
  }),
  z.strictObject({ kind: z.literal('absent') }),
  z.strictObject({ kind: z.literal('wrong'), detail: z.string(), madeBy: z.enum(['this_creation', 'somebody']) }),
  z.strictObject({ kind: z.literal('unknown'), why: unknownWhy, detail: z.string() }),
]);

const evidence = z.discriminatedUnion('about', [
  z.strictObject({ about: z.literal('owner'), seen: z.strictObject({ kind: z.literal('alive') }) }),
  z.strictObject({ about: z.literal('nothing'), seen: z.strictObject({ kind: z.literal('not_asked') }) }),
  z.strictObject({ about: z.literal('vm'), seen: vm }),
  z.strictObject({ about: z.literal('file'), seen: file }),
]);

const step = z.strictObject({
  id: z.string(),
  node: z.string().nullable(),
  kind: z.string(),
  recorded: z.enum(['pending', 'claimed', 'running', 'complete', 'error', 'lost']),
  evidence: evidence.describe('The subject and result of the probe'),
  verdict: z.enum(['resolved', 'stays', 'complete', 'adopt', 'lost', 'retry', 'rollback_due', 'manual']),
  accepted: z.boolean().describe('The verdict rests on user confirmation instead of evidence'),
  next: z.string().nullable().describe('The suggested next command'),
  check: z.string().nullable().describe('Instructions for a manual check'),
});

/** Output of `recover --json`. */
const recoverDocumentSchema = z.strictObject({
  dryRun: z.boolean(),
  operations: z.array(
    z.strictObject({
      id: z.string(),
      command: z.string(),
      status: z.enum(['open', 'closed']).describe('closed: recovery is complete'),
      steps: z.array(step),
      next: z
        .array(z.string())
        .optional()
        .describe('Commands that finish a recreate. Run them in order, instead of those of the steps'),
    }),
  ),
  accepted: z
    .array(z.strictObject({ node: z.string(), uuid: z.string(), evidence: vm }))
    .optional()
    .describe('VMs outside any interrupted operation that the user confirmed as stopped'),
});

export type RecoverDocument = Infer<typeof recoverDocumentSchema>;

const disk = z.strictObject({
  node: z.string(),
  path: z.string().nullable().describe('Mount path in the guest, or the name of a raw disk; null for the root disk'),
  sizeBytes: z.int(),
  file: z.string().describe('Relative to the lab directory'),
  persistent: z.literal(true).optional().describe('Present for a persistent disk'),
  end: z.enum(['deleted', 'kept']),
  lastWritten: z.string().nullable().describe('Modification time in UTC; null if the disk file is missing'),
});

/** Output of `destroy --dry-run --json` and `purge --dry-run --json`. */
export const destructionDocumentSchema = z.strictObject({
  planHash: z
    .string()
    .regex(/^[0-9a-f]{64}$/u)
    .describe('The value for --expect-plan; it does not depend on disk modification times'),
  command: z.enum(['destroy', 'purge']),
  nodes: z.array(
    z.strictObject({
      name: z.string(),
      uuid: z.string(),
      address: z.string(),
      disks: z.array(disk),
      dataDirectories: z.array(z.string()).optional().describe('Directories of guest_dirs that may hold a database'),
    }),
  ),
  retained: z.array(disk).describe('Retained disks of nodes destroyed earlier'),
  untouched: z.array(z.string()).describe('Nodes that the command does not affect'),
  unusableSnapshots: z
    .array(z.string())
    .optional()
    .describe('Snapshots that can no longer restore these nodes, if any'),
  hasUnfetchedWork: z.literal(true).optional().describe('Present if a private checkout has work that the host lacks'),
  home: z.enum(['erased', 'kept']).describe('What happens to the keys, history and state in the lab directory'),
});

export type DestructionDocument = Infer<typeof destructionDocumentSchema>;

const change = z
  .strictObject({ path: z.string(), from: z.unknown(), to: z.unknown() })
  .describe('A changed field in manifest notation; an absent value is null');

const node = z.strictObject({
  name: z.string(),
  address: z.string(),
  outcome: z
    .enum(['create', 'unchanged', 'resize', 'recreate', 'missing', 'envelope-drift'])
    .describe('The class of the action; unchanged covers none, start, update and reload'),
  action: z
    .enum(['create', 'start', 'update', 'reload', 'resize', 'recreate', 'destroy', 'none'])
    .describe('What makes the node match the manifest; up performs only create, start and update'),
  changes: z.array(
    change.extend({
      needs: z
        .enum(['recreate', 'resize', 'restart', 'record'])
        .describe('The action that applies this change; restart means reload, and record means up'),
    }),
  ),
  effects: effectsSchema.describe('What the action will do'),
  actionEffects: effectsSchema.describe('The same as effects'),
  obstacles: z
    .array(z.strictObject({ reason: z.string(), message: z.string() }))
    .describe('Reasons why the action would be refused'),
  ports: z
    .array(z.string())
    .optional()
    .describe(
      'Requested port forwards, in the format of status, with auto for a host port that Paddock picks; absent when there are none',
    ),
  shares: nodeSpecSchema.shape.shares.optional().describe('Requested shares; absent when there are none'),
  internet: z
    .literal(false)
    .optional()
    .describe('Present if the node is closed and stays so, or will be created closed'),
  destinations: z.array(z.string()).optional().describe('The requested vm_internet list of such a node'),
  specHash: hash.nullable().describe('Hash of the requested configuration; null if the outcome is missing'),
  settled: z.boolean().describe('True if up would change neither the node nor its entry in the state'),
  leaves: z.array(z.string()).describe('Changed fields that the next command leaves for a later up to apply'),
  next: z
    .string()
    .nullable()
    .describe('The command that performs the action, or must precede it; null if unneeded or blocked'),
});

const plannedStep = z.strictObject({
  name: z.string(),
  command: z.string(),
  runsOn: z.enum(['nodes', 'host', 'control']),
  rerun: z.enum(['never', 'changed', 'always']),
  serial: z.literal(true).optional().describe('Present if the step runs on one node at a time'),
  manual: z.literal(true).optional().describe('Present if the step runs only with provision --step'),
  nodes: z.array(
    z.strictObject({
      name: z.string(),
      status: z.enum(['pending', 'running', 'done', 'changed', 'failed', 'unknown']),
      willRun: z.boolean().describe('True if up would run the step on this node, or wait for it'),
      packages: z
        .strictObject({ added: z.array(z.string()), removed: z.array(z.string()) })
        .optional()
        .describe(
          'For the step vm_packages: the names that up installs, and those that have left the list but stay installed',
        ),
    }),
  ),
});

const blocked = z.strictObject({
  reason: z.string(),
  nodes: z.array(z.string()),
  message: z.string(),
  next: z.array(z.string()),
});

export type MissingImage = Infer<typeof missingImage>;

/** What `up --cache` would do. A cached step with `rerun: always` runs again. */
export type CachePlan = Infer<typeof cachePlan>;
/** A node that is not cached boots. A node that keeps a persistent disk always does. */
export type RebuildPlan = NonNullable<Infer<typeof planDocumentSchema>['rebuild']>;
const cachePlan = z.strictObject({
  result: z.enum(['hit', 'prefix', 'miss', 'skipped']),
  template: z.string().nullable(),
  reason: z.string().nullable().describe('Why the first step that is not cached has to run'),
  message: z.string(),
  steps: z.array(z.strictObject({ name: z.string(), cached: z.boolean(), willRun: z.boolean() })),
  unchecked: z.array(z.string()).describe('The inputs that a plan cannot know'),
});

/** Output of `plan --json`. */
export const planDocumentSchema = z.strictObject({
  lab: z.string().optional().describe('Name of the lab; absent for a lab directory that has no name'),
  server: z.string().optional().describe('The server of a remote lab'),
  planHash: hash.describe('The value for --expect-plan; plans with the same hash have the same effects'),
  source: sourceSchema,
  scope: z.array(z.string()).nullable().describe('Nodes chosen on the command line, or null for all'),
  control: z.string().nullable(),
  accelerator: z.strictObject({
    asked: envelopeFields.accel,
    probed: z
      .strictObject({ accelerator: z.enum(['kvm', 'hvf', 'tcg']), reason: z.string() })
      .nullable()
      .describe('Result of the last accelerator probe; null if none has run'),
  }),
  envelope: z.strictObject({ ...envelopeFields, drift: z.array(change) }),
  nodes: z.array(node),
  steps: z.array(plannedStep).optional().describe('Provisioning steps in order; absent when there are none'),
  cache: cachePlan
    .optional()
    .describe('What up would take from the cache; present with --cache, or with vm_cache in a new lab'),
  rebuild: cachePlan
    .extend({
      nodes: z.array(z.strictObject({ name: z.string(), cached: z.boolean(), keptDisks: z.array(z.string()) })),
    })
    .optional()
    .describe('What recreate would take from the cache in a lab that exists'),
  missingImages: missingImagesSchema,
  warnings: z
    .array(z.string())
    .optional()
    .describe('The ways out of closed nodes, and detached disks that stay unused; absent when there are none'),
  warningDetails: z
    .array(z.strictObject({ reason: z.string(), message: z.string(), next: z.array(z.string()) }))
    .optional(),
  blocked: z.array(blocked).describe('Reasons why up or another needed command would be refused'),
  next: z.array(z.string()).describe('The commands to run, in order. They apply the plan, unless otherWays is present'),
  otherWays: z
    .array(z.array(z.string()))
    .optional()
    .describe(
      'Present if next avoids a loss of data. The last of these alternatives applies the plan, and erases data',
    ),
  notices: noticesSchema,
  note: z.string().nullable().describe('Describes a running or interrupted operation'),
});

export type PlanDocument = Infer<typeof planDocumentSchema>;

const diskSnapshot = z.strictObject({ name: z.string(), takenAt: z.string().describe('UTC') });

const listedDisk = z.strictObject({
  node: z.string(),
  path: z.string().nullable().describe('Mount path in the guest; null for the root disk'),
  state: z.enum(['attached', 'kept']).describe('kept: the disk is retained and not attached to a node'),
  fs: z.enum(['auto', 'xfs', 'ext4', 'none']).nullable().describe('Requested file system; null for the root disk'),
  persistent: z.boolean(),
  sizeBytes: z.int(),
  hostBytes: z.int().nullable().describe('Host space used, including snapshots; null if unreadable'),
  file: z.string().describe('Relative to the lab directory'),
  lastWritten: z.string().nullable().describe('Modification time in UTC; null if the disk file is missing'),
  snapshots: z.array(diskSnapshot).describe('Oldest first'),
  restoring: z.string().nullable().describe('The target snapshot of an unfinished restore, if any'),
  problem: z.string().nullable().describe('Why the disk file cannot be read; null if it is readable'),
});

const diskListSchema = z.strictObject({ note: z.string().nullable(), disks: z.array(listedDisk) });

const diskExportSchema = z.strictObject({
  node: z.string(),
  path: z.string(),
  snapshot: z.string().nullable(),
  format: z.enum(['qcow2', 'raw']),
  file: z.string().describe('Path of the exported file'),
});

export type DiskListReport = Infer<typeof diskListSchema>;
export type DiskExportReport = Infer<typeof diskExportSchema>;
