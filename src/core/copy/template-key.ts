// The key of a template: everything that decided the contents of a provisioned lab, and whether its memory can be loaded.
import * as z from 'zod';
import type { NodeName, Sha256 } from '../base/primitives.ts';
import { type Infer, nodeName, text } from '../base/schema.ts';
import { compareText } from '../base/text.ts';
import { specVariables } from '../manifest/variables.ts';
import { isBuiltInStep, type ProvisionStep, type Variables } from '../provision/model.ts';
import { byVariable, type Part, partSchema, partsOf } from '../provision/parts.ts';
import { noSettings } from '../provision/settings.ts';
import { accessOf, type InternetAccess } from '../spec/nics.ts';
import { canonicalJson, type NodeSpec, type SharedPolicy } from '../spec/spec.ts';
import type { GroupMembers } from '../state/groups.ts';
import type { FrozenLab } from './model.ts';
import { bootParts, mentionedParts, type ShareFiles, shareParts } from './shares.ts';

/** A value that a template must share with the new lab. Its name explains a miss. */
export type KeyInput = Infer<typeof keyInputSchema>;
const keyInputSchema = z.strictObject({ kind: z.enum(['nodes', 'image', 'host', 'share']), name: text, value: text });

export type KeyStep = Infer<typeof keyStepSchema>;
const keyStepSchema = z.strictObject({
  name: text,
  /** The digest that each node records when the step has succeeded. */
  nodes: z.array(z.strictObject({ name: nodeName, digest: text })),
  /** Covers what shapes the guest without counting as an edit of the step. */
  extras: text,
  /** Covers the slow, salted digests of the values that may be passwords. */
  secrets: text.nullable(),
  /** Only explains a miss, and is no part of a match or of the ID. */
  parts: z.array(partSchema).exactOptional(),
});

/** The key of the lab that a command is to build. */
export interface WantedKey extends TemplateKey {
  /**
   * The most steps that a template may have if others remain to run. A step with `rerun: always` runs again in the new
   * lab, where it could undo the work of later steps before the remaining steps read it.
   */
  readonly lastResumePoint: number;
  /** A template fits if its nodes were allowed no other destinations, so the key itself omits the lists. */
  readonly access: ReadonlyMap<NodeName, InternetAccess>;
  /** As they were when the key was computed. */
  readonly shares: readonly ShareFiles[];
}

export type TemplateKey = Infer<typeof templateKeySchema>;
export const templateKeySchema = z.strictObject({ inputs: z.array(keyInputSchema), steps: z.array(keyStepSchema) });

/** What a playbook with `inputs` reads, apart from its own file. */
export interface PlaybookInputs {
  /** The declared paths. */
  readonly declared: readonly Part[];
  /** The manifest, the variable files and any project that is sent to the control node, which may hold passwords. */
  readonly confidential: readonly Part[];
}

export interface KeySource extends SharedPolicy {
  readonly nodes: readonly KeyNode[];
  readonly groups: GroupMembers;
  /** The properties of the host and its programs, by name. */
  readonly host: { readonly [name: string]: string };
  /** The steps that the command would run. */
  readonly steps: readonly ProvisionStep[];
  /** By step name. */
  readonly secrets: ReadonlyMap<string, Variables>;
  /** The secrets from `vm_env`, by step name and node. */
  readonly inheritedSecrets: ReadonlyMap<string, ReadonlyMap<NodeName, Variables>>;
  readonly playbooks: ReadonlyMap<string, PlaybookInputs>;
  readonly shares: readonly ShareFiles[];
  /** By host path. Memory with virtiofs loads only with the directories that it was saved with. */
  readonly shareIdentities: ReadonlyMap<string, string>;
}

interface KeyNode {
  readonly spec: NodeSpec;
  readonly imageDigest: string;
  /** Empty if the image is unknown. */
  readonly firmware: string;
}

interface Digests {
  readonly sha256: Sha256;
  readonly digestSecret: (secret: string, salt: string) => string;
}

/** The first input of every key. Templates that share it belong to the same lab. */
export const nodeListInput = 'the list of nodes';
export const groupsInput = 'the groups';

export const formatInput = 'the template format';

export const manifestPart = 'the manifest';

/** Each takes a slow digest. Further values of a step share one. */
const maxNamedSecrets = 16;

/** Raise it when the templates of earlier builds may differ from a fresh lab although their keys match. */
const templateFormat = '4';

export function templateKey(source: KeySource, { sha256, digestSecret }: Digests): WantedKey {
  const { envelope, runtime, groups, host, shares } = source;
  const lab = {
    'the subnet': envelope.subnet,
    node_admin_username: envelope.user,
    node_admin_uid: envelope.uid ?? null,
    vm_arch: envelope.arch,
    'vm_image of all.vars': envelope.image,
    vm_accel: runtime.accel,
    // Steps receive the groups as variables.
    [groupsInput]: [...groups],
  };
  const inputs = [
    ...nodeInputs(source.nodes),
    ...Object.entries(lab).map(([name, value]) => input('nodes', name, canonicalJson(value))),
    ...Object.entries(host).map(([name, value]) => input('host', name, value)),
    input('host', formatInput, templateFormat),
    ...[...source.shareIdentities].map(([path, identity]) => input('share', `the directory at ${path}`, identity)),
    ...bootParts(shares, sha256).map(({ name, digest }) => input('share', name, digest)),
  ];
  const salt = sha256(canonicalJson(inputs));
  const slowDigests = new Map<string, string>();
  const secretPart = ([name, value]: NamedValue): Part => {
    const secret = canonicalJson([name, value]);
    const digest = slowDigests.get(secret) ?? digestSecret(secret, salt);
    slowDigests.set(secret, digest);
    return { name, digest };
  };
  const steps: KeyStep[] = [];
  for (const step of source.steps) {
    const { name, reboot, serial, serialBlock } = step;
    const nodes = [...step.digests].flatMap(([node, digest]) => (digest === noSettings ? [] : { name: node, digest }));
    if (nodes.length === 0) continue;
    const declared = source.playbooks.get(name)?.declared ?? null;
    // A step that joins a serial block changes the order of all its steps.
    const block = serialBlock === undefined ? null : source.steps.filter((each) => each.serialBlock === serialBlock);
    const order = { ...(serial && { serial }), ...(block && { block: block.map((each) => each.name) }) };
    // Any step may read a share, and every template with such a step has the first.
    const isFirst = !isBuiltInStep(name) && steps.every((each) => isBuiltInStep(each.name));
    const shared = [...(isFirst ? shareParts(shares, sha256) : []), ...mentionedParts(shares, step, sha256)];
    const files = { declared: declared?.map(({ digest }) => digest) ?? null, ...(shared.length > 0 && { shared }) };
    const extras = sha256(canonicalJson({ reboot, ...files, ...order }));
    const sharedSecrets = isFirst ? shares.flatMap(({ confidential }) => confidential) : [];
    const secrets = [
      ...secretValues(step, source),
      ...sharedSecrets.map((part) => [part.name, part.digest] as const),
    ].map(secretPart);
    const options = { reboot, serial: order, inputs: declared?.map((part) => part.name) };
    const parts = [
      ...(declared ?? []),
      ...shared,
      ...step.parts,
      ...partsOf(Object.entries(options), sha256),
      ...secrets,
    ];
    steps.push({ name, nodes, extras, secrets: secrets.length === 0 ? null : sha256(canonicalJson(secrets)), parts });
  }
  const repeated = new Set(source.steps.filter(({ rerun }) => rerun === 'always').map(({ name }) => name));
  const firstRepeated = steps.findIndex(({ name }) => repeated.has(name));
  const access = new Map(source.nodes.map(({ spec }) => [spec.name, accessOf(spec)]));
  return { inputs, steps, shares, access, lastResumePoint: firstRepeated === -1 ? steps.length - 1 : firstRepeated };
}

/** The same for all templates of one set of nodes, images and host, whatever their shares hold. */
export function labOf({ inputs }: TemplateKey): string {
  return canonicalJson(inputs.filter(({ kind }) => kind !== 'share'));
}

function input(kind: KeyInput['kind'], name: string, value: string): KeyInput {
  return { kind, name, value };
}

const fieldNames: ReadonlyMap<string, string> = new Map([
  ...specVariables.map(({ field, name }) => [field, name] as const),
  ['address', 'the address'],
  ['control', 'the control role (admin_ip)'],
  ['domain', 'vm_domain'],
  ['image', 'vm_image'],
  ['internet', 'vm_internet'],
  ['nics', 'vm_nics'],
  ['serverAddresses', 'vm_server_addresses'],
  ['userDataSha256', 'vm_user_data'],
]);

function nodeInputs(nodes: readonly KeyNode[]): readonly KeyInput[] {
  const sorted = nodes.toSorted((a, b) => compareText(a.spec.name, b.spec.name));
  const inputs = [input('nodes', nodeListInput, sorted.map(({ spec }) => spec.name).join(' '))];
  for (const { spec, imageDigest, firmware } of sorted) {
    const { destinations, ...fields } = spec;
    const keyed = destinations === undefined ? fields : { ...fields, internet: 'list' };
    for (const [field, value] of Object.entries(keyed).sort(([a], [b]) => compareText(a, b))) {
      if (field !== 'name')
        inputs.push(input('nodes', `${fieldNames.get(field) ?? field} of ${spec.name}`, canonicalJson(value)));
    }
    inputs.push(input('image', `the image file of ${spec.name}`, imageDigest));
    inputs.push(input('image', `the firmware (--boot) of the image of ${spec.name}`, firmware));
  }
  return inputs;
}

type NamedValue = readonly [name: string, value: unknown];

function secretValues(
  { name, action }: ProvisionStep,
  { secrets, inheritedSecrets, playbooks }: KeySource,
): readonly NamedValue[] {
  const variables = [...Object.entries(secrets.get(name) ?? {}), ...byVariable(inheritedSecrets.get(name) ?? [])];
  // The digest of the guest settings omits the password in a proxy URL.
  const settings = action.kind === 'settings' ? [...action.variables.values()] : [];
  const logins = settings.flatMap((each) => Object.values(each).filter((value) => value.includes('@')));
  const values: NamedValue[] = [
    ...variables
      .sort(([a], [b]) => compareText(a, b))
      .map(([variable, value]): NamedValue => [`secret ${variable}`, value]),
    ...(logins.length === 0 ? [] : [['the login in vm_proxy', logins] as const]),
    ...(playbooks.get(name)?.confidential ?? []).map((part): NamedValue => [part.name, part.digest]),
    ...(action.kind === 'playbook' ? extraVariables(action.extraVars?.yaml ?? '') : []),
  ];
  if (values.length <= maxNamedSecrets) return values;
  return [...values.slice(0, maxNamedSecrets), ['further variables or secrets', values.slice(maxNamedSecrets)]];
}

/** In the generated document, only the key of a variable starts a line. */
function extraVariables(yaml: string): readonly NamedValue[] {
  const entries = yaml
    .trimEnd()
    .split(/\n(?=\S)/u)
    .slice(1);
  return entries.map((entry) => [`extra_vars ${/^["']?([\w.<-]*)/u.exec(entry)?.[1] ?? ''}`, entry]);
}

/** The step without its secrets and its parts, which may hold digests of secrets. */
export function publicStep({ name, nodes, extras }: KeyStep): KeyStep {
  return { name, nodes, extras, secrets: null };
}

/**
 * The ID is printed, so it must reveal nothing about the secrets. A template with new secrets therefore replaces the
 * template with the old ones.
 */
export function templateId({ inputs, steps }: TemplateKey, sha256: Sha256): string {
  return sha256(canonicalJson({ inputs, steps: steps.map(publicStep) })).slice(0, 16);
}

/** False if another command changed the lab between its creation and the freeze. */
export function isDescribedBy({ nodes }: FrozenLab, { inputs, steps }: TemplateKey): boolean {
  const actual = nodeInputs(
    nodes.map(({ applied, image, machine }) => ({
      spec: applied.spec,
      imageDigest: image.digest,
      firmware: machine.firmware,
    })),
  );
  if (canonicalJson(actual) !== canonicalJson(inputs.slice(0, actual.length))) return false;
  return nodes.every(({ applied, memory, provisioning }) => {
    const expected = steps.flatMap((step) =>
      step.nodes.filter(({ name }) => name === applied.spec.name).map(({ digest }) => `done ${digest} ${step.name}`),
    );
    const recorded = (provisioning?.results ?? []).map(({ status, digest, step }) => `${status} ${digest} ${step}`);
    const hasSteps = canonicalJson(recorded.sort()) === canonicalJson(expected.sort());
    return hasSteps && memory !== null && provisioning?.attempt === undefined;
  });
}
