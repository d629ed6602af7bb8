// `init --from` for an Ansible inventory: reads the options, converts it and describes the result.
import { dirname, relative, resolve } from 'node:path';
import { describeFindings, findingLines, findingsJson, foldFindings } from '../convert/findings.ts';
import type { Internet } from '../convert/inventory/internet.ts';
import type { InventoryConversion, InventoryConversionRequest } from '../convert/inventory/placement.ts';
import { exitCodes } from '../core/errors/classes.ts';
import { all, ok, type Result, usageError } from '../core/errors/result.ts';
import { repeatedImage } from '../core/manifest/image-override.ts';
import { packagesEntry } from '../core/network/destinations.ts';
import { canonicalJson } from '../core/spec/spec.ts';
import { type ConversionOptions, readStamp, withStamp } from '../lab/conversion-stamp.ts';
import { convertInventory, loadListing, readCertificateScript } from '../lab/convert-inventory.ts';
import { pathExists } from '../lab/convert.ts';
import { downloadedImage } from '../lab/default-image.ts';
import { resolvePath } from '../lab/working-directory.ts';
import type { OptionName, OptionsOf } from '../operations/specs.ts';
import { firstCommands } from '../ui/playbook-advice.ts';
import type { Invocation } from './command.ts';
import { internetOption, overlapWarnings } from './init-internet.ts';
import { checkImage, givenOptions, type InitInvocation, type NewManifest, sizeOptions } from './init-settings.ts';

/** The paths are absolute. */
export async function manifestOfInventory(
  typed: InitInvocation,
  paths: Readonly<Record<'from' | 'manifest', string>>,
): Promise<Result<NewManifest>> {
  const [misplaced] = givenOptions(typed, ['provider', 'env']);
  if (misplaced !== undefined) return usageError(`--${misplaced} applies only to a Vagrantfile`);
  const listing = await loadListing(typed.environment, { from: paths.from, isStdin: typed.request.from === '-' });
  if (!listing.ok) return listing;
  return convert(typed, { ...paths, listing: listing.value });
}

async function convert(
  typed: InitInvocation,
  paths: Pick<InventoryConversionRequest, 'from' | 'manifest' | 'listing'>,
): Promise<Result<NewManifest>> {
  const stamp = readStamp(paths.manifest);
  const earlier = stamp?.isEdited === false ? stamp.options : null;
  // Overrides are an edit, after which the user repeats the command to check the same hosts.
  const { from = '', limit = [], rehearsal } = stamp?.options ?? {};
  const options = mergeOptions(typed, paths, earlier ?? (rehearsal === undefined ? null : { from, limit }));
  if (!options.ok) return options;
  const invocation = { ...typed, request: { ...typed.request, ...requestOf(options.value) } };
  const replaces = earlier !== null && canonicalJson(earlier) !== canonicalJson(options.value);
  const isRehearsal = 'rehearsal' in options.value;
  const access = internetOption(invocation);
  if (!access.ok) return access;
  const [requested = null] = invocation.request.image;
  const image = requested ?? downloadedImage;
  const [sizes, imageBytes, ports] = [
    sizeOptions(invocation),
    await checkImage(invocation, image),
    invocation.readOnlyPorts(),
  ];
  if (!sizes.ok) return sizes;
  if (!imageBytes.ok) return imageBytes;
  if (!ports.ok) return ports;
  const converted = await convertInventory(
    { env: invocation.env, cwd: invocation.cwd ?? dirname(paths.manifest), ports: ports.value },
    {
      ...paths,
      ...sizes.value,
      image,
      imageBytes: imageBytes.value,
      replaces,
      isRehearsal,
      internet: isRehearsal ? withPackages(access.value ?? []) : (access.value ?? undefined),
      playbooks: invocation.request.playbook.map((path) => resolve(dirname(paths.manifest), path)),
      limit: invocation.request.limit.join(','),
    },
  );
  if (!converted.ok) return converted;
  const notes =
    requested === null
      ? [`note: an inventory names no system, so the nodes use ${image}. To change that, repeat init with --image`]
      : [];
  const { internet } = converted.value;
  if (Array.isArray(internet)) notes.push(`note: outside the lab, the nodes reach only: ${internet.join(', ')}`);
  notes.push(
    isRehearsal
      ? 'note: each run skips and lists the tasks that would act on this computer. To run them, repeat init with --no-rehearsal'
      : 'note: a search cannot find every task that acts on this computer. To skip them at run time, repeat init with --rehearsal',
  );
  const described = {
    ...describe(converted.value, typed, typed.request.from === '-' ? '-' : paths.from, notes),
    warnings: overlapWarnings(converted.value),
    companions: converted.value.needsCertificateScript === true ? [readCertificateScript()] : [],
  };
  if (described.text !== null) return ok({ ...described, text: withStamp(described.text, options.value), replaces });
  const ignored = earlier === null ? givenOptions(typed, ['image', 'cpu', 'mem']) : [];
  const advice = ignored.map(
    (name) => `note: the manifest may have edits, so --${name} has no effect. Set vm_${name} there`,
  );
  return ok({ ...described, lines: [...advice, ...described.lines] });
}

function requestOf(options: ConversionOptions): Partial<OptionsOf<'init'>> {
  const list = (name: OptionName): readonly string[] => [options[name] ?? []].flat();
  const lists = { image: list('image'), limit: list('limit'), playbook: list('playbook'), internet: list('internet') };
  return { ...lists, cpu: list('cpu')[0] ?? null, mem: list('mem')[0] ?? null, cidr: list('cidr')[0] ?? null };
}

function withPackages(internet: Internet): Internet {
  return typeof internet === 'boolean' ? internet : [...new Set([packagesEntry, ...internet])];
}

/** An omitted option keeps its earlier value. A limit belongs to its inventory. */
function mergeOptions(
  invocation: InitInvocation,
  paths: Readonly<Record<'from' | 'manifest', string>>,
  earlier: ConversionOptions | null,
): Result<ConversionOptions> {
  const playbooks = all(invocation.request.playbook.map((path) => resolvePath(invocation, path)));
  if (!playbooks.ok) return playbooks;
  const internet = internetOption(invocation);
  if (!internet.ok) return internet;
  const locate = (path: string): string => relative(dirname(paths.manifest), path) || '.';
  // An existing manifest changes its kind only on request, because that can change its nodes.
  const rehearsal = invocation.request.rehearsal ?? (pathExists(paths.manifest) ? null : true);
  const given = {
    from: locate(paths.from),
    image:
      invocation.request.image.at(-1)?.toLowerCase() ?? earlier?.['image'] ?? repeatedImage(invocation.env) ?? null,
    cpu: invocation.request.cpu,
    mem: invocation.request.mem,
    cidr: invocation.request.cidr,
    limit: invocation.request.limit,
    playbook: playbooks.value.map(locate),
    internet: [internet.value ?? []].flat().map(String),
    rehearsal: rehearsal === true ? 'true' : null,
  };
  const merged = { ...earlier };
  if (merged['from'] !== given.from) delete merged['limit'];
  if (rehearsal === false) delete merged['rehearsal'];
  // Full internet access must not survive a request for a rehearsal unnoticed.
  if (given.rehearsal !== null && String(merged['internet']) === 'true') delete merged['internet'];
  for (const [name, value] of Object.entries(given)) if (value !== null && value.length > 0) merged[name] = value;
  return ok(merged);
}

function describe(
  { exists, text, machines, run, findings, internet }: InventoryConversion,
  { global, commandOptions }: Invocation,
  from: string,
  notes: readonly string[],
): NewManifest {
  const format = global.verbose ? describeFindings : foldFindings;
  const [remarks, differences] = [findingLines(findings, 'note', format), findingLines(findings, 'behavior', format)];
  const complete = differences.length === 0 && !(exists && text !== '');
  const nodes = `${machines.length} ${machines.length === 1 ? 'node' : 'nodes'}`;
  const exit = complete ? 0 : exitCodes.partial;
  const json = { from, complete, written: !exists, machines, internet, findings: findingsJson(findings) };
  const lines = [
    ...remarks,
    ...differences,
    ...(differences.length === 0 ? [] : ['Review the lines that start with "differs" before you run a playbook.']),
  ];
  if (!global.verbose && remarks.length + differences.length < findings.length)
    lines.push('To list every place, repeat init with --verbose.');
  if (run !== undefined) {
    const next: NewManifest['next'] = (formatter) => firstCommands(run, commandOptions.file === null, formatter);
    return { text, origin: `${nodes}, from the inventory`, exit, json, lines: [...notes, ...lines], next };
  }
  if (text !== '') lines.push('Add these lines to the same sections of the manifest:', ...text.trimEnd().split('\n'));
  return {
    text: null,
    origin: machines.length === 0 ? 'no new hosts' : `it lacks ${nodes}`,
    exit,
    json: { ...json, additions: text },
    lines,
  };
}
