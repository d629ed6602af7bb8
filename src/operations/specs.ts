// The specs of all operations and commands, and the types of their requests.
import { accessSpecs } from './access/spec.ts';
import { applySpecs } from './apply/spec.ts';
import { copySpecs } from './copies/spec.ts';
import type { Fields, LineFacts, NoFields, Spec, Values } from './define.ts';
import { diskSpecs } from './disk/spec.ts';
import { faultSpecs } from './fault/spec.ts';
import { helpSpecs } from './help/spec.ts';
import { hostSpecs } from './host/spec.ts';
import { imageSpecs } from './image/spec.ts';
import { initSpecs } from './init/spec.ts';
import { inspectSpecs } from './inspect/spec.ts';
import { labSpecs } from './labs/spec.ts';
import { networkSpecs } from './network/spec.ts';
import { nodeSpecs } from './nodes/spec.ts';
import { snapshotSpecs } from './snapshot/spec.ts';

/** By directory, in the order of the help. */
const families = {
  init: { group: 'Create and change a lab', specs: initSpecs },
  apply: { group: 'Create and change a lab', specs: applySpecs },
  nodes: { group: 'Start, stop and delete nodes', specs: nodeSpecs },
  snapshot: { group: 'Save, restore and copy a lab', specs: snapshotSpecs },
  copies: { group: 'Save, restore and copy a lab', specs: copySpecs },
  access: { group: 'Connect to nodes', specs: accessSpecs },
  inspect: { group: 'Inspect and recover', specs: inspectSpecs },
  network: { group: 'Manage the network', specs: networkSpecs },
  fault: { group: 'Rehearse failures', specs: faultSpecs },
  labs: { group: 'Manage labs', specs: labSpecs },
  disk: { group: 'Manage disks and images', specs: diskSpecs },
  image: { group: 'Manage disks and images', specs: imageSpecs },
  host: { group: 'Set up the host', specs: hostSpecs },
  help: { group: 'Get help', specs: helpSpecs },
};

export type Family = keyof typeof families;

/** Joins a union of tables into one table. */
export type Joined<Tables> = {
  [Name in Tables extends unknown ? keyof Tables : never]: Extract<Tables, Record<Name, unknown>>[Name];
};

type Declared = Joined<(typeof families)[Family]['specs']>;

/** The names whose specs have these traits. */
export type NameWith<Wanted> = {
  [Name in keyof Declared]: Declared[Name] extends Wanted ? Name : never;
}[keyof Declared];

type Previewed = NameWith<{ options: { dryRun: { selects: 'preview' } } }>;

/** The name of an operation or a command. */
export type CallName = keyof Declared | `${Previewed} preview`;

type FieldsOf<Name extends CallName> = Declared[Name extends `${infer Own extends Previewed} preview`
  ? Own
  : Name & keyof Declared] extends { arguments: infer Arguments extends Fields; options: infer Options extends Fields }
  ? Arguments & Options
  : NoFields;

/** A request with every field of its spec. */
export type OptionsOf<Name extends CallName> = Values<FieldsOf<Name>>;

/** A request as its caller writes it, with at least the required fields. */
export type InputOf<Name extends CallName> = {
  readonly [Key in keyof FieldsOf<Name>]?: OptionsOf<Name>[Key] | undefined;
} & {
  readonly [Key in keyof FieldsOf<Name> as FieldsOf<Name>[Key] extends { required: true }
    ? Key
    : never]: OptionsOf<Name>[Key];
};

/** A request in a lab. `scope` has the nodes with their groups expanded, or is null for all nodes. */
export type LabRequest<Name extends CallName> = Omit<
  OptionsOf<Name>,
  Name extends Previewed ? 'nodes' | 'dryRun' : 'nodes'
> & {
  readonly scope: readonly string[] | null;
  readonly signal: AbortSignal;
};

/** The name of any operation's option. */
export type OptionName = {
  [Name in keyof Declared]: Declared[Name] extends { options: infer Options } ? keyof Options : never;
}[keyof Declared];

export interface ListedSpec extends Spec {
  readonly name: CallName;
  readonly family: Family;
  /** The arguments and the options. */
  readonly fields: Fields;
}

export const specs = listSpecs();

function listSpecs(): Readonly<Record<CallName, ListedSpec>> {
  const all: Record<string, object> = {};
  for (const [family, { group, specs: table }] of Object.entries(families)) {
    for (const [name, spec] of Object.entries<Spec>(table)) {
      const listed = { group, ...spec, name, family, fields: { ...spec.arguments, ...spec.options } };
      all[name] = listed;
      if (spec.options?.['dryRun']?.selects !== 'preview') continue;
      const readOnly = { changes: 'nothing', discards: false, summary: undefined };
      all[`${name} preview`] = { ...listed, ...readOnly, name: `${name} preview`, reportedAs: name };
    }
  }
  return all as Record<CallName, ListedSpec>;
}

export function isCallName(text: string): text is CallName {
  return Object.hasOwn(specs, text);
}

export function readsManifest(name: CallName): boolean {
  return specs[name].manifest !== undefined;
}

/** Gives the omitted fields their initial values, and drops whatever is no field. */
export function completeRequest<Name extends CallName>(name: Name, input: InputOf<Name>): OptionsOf<Name> {
  const fields = Object.entries(specs[name].fields);
  return Object.fromEntries(fields.map(([key, { initial }]) => [key, Reflect.get(input, key) ?? initial])) as never;
}

/** Returns the problem of the first rule that a complete request breaks, or null. */
export function findProblem(name: CallName, request: Values<Fields>, line: LineFacts = {}): string | null {
  for (const rule of specs[name].rules ?? []) {
    const problem = rule(request, line);
    if (problem !== false) return problem;
  }
  return null;
}
