// `init --from`: reads the options, converts the Vagrantfile and describes the result.
import { findingLines, findingsJson } from '../convert/findings.ts';
import { providers } from '../convert/vagrant/recording.ts';
import { oneLine } from '../core/base/text.ts';
import { exitCodes } from '../core/errors/classes.ts';
import { fail, failure, ok, type Result, usageError } from '../core/errors/result.ts';
import { boxFileRefusal, isBoxFile } from '../core/image/box-files.ts';
import { type Conversion, convertVagrantfile, findVagrantfile, pathExists } from '../lab/convert.ts';
import { resolvePath } from '../lab/working-directory.ts';
import { manifestOfInventory } from './init-inventory.ts';
import { checkImage, givenOptions, type InitInvocation, type NewManifest, sizeOptions } from './init-settings.ts';

/** `manifest` is an absolute path. */
export async function convertedManifest(
  invocation: InitInvocation,
  { from, manifest }: Readonly<Record<'from' | 'manifest', string>>,
): Promise<Result<NewManifest>> {
  if (isBoxFile(from)) return usageError(`--from ${from}: ${boxFileRefusal}. To convert a lab, name its Vagrantfile`);
  if (invocation.request.preset !== null) return usageError('--from cannot be combined with a preset');
  const path = resolvePath(invocation, from === '-' ? '<stdin>' : from);
  if (!path.ok) return path;
  if (from === '-') return manifestOfInventory(invocation, { from: path.value, manifest });
  const vagrantfile = findVagrantfile(path.value);
  if (!pathExists(path.value))
    return usageError(
      `--from ${from}: expected a readable inventory, ansible.cfg or Vagrantfile, or a directory with one`,
    );
  const isForInventory = givenOptions(invocation, ['limit', 'playbook', 'rehearsal']).length > 0;
  if (isForInventory && vagrantfile === path.value)
    return usageError('--limit, --playbook, --rehearsal and --no-rehearsal apply only to an inventory');
  if (vagrantfile === null || isForInventory) return manifestOfInventory(invocation, { from: path.value, manifest });
  if (invocation.request.internet.length > 0)
    return usageError(
      '--internet applies only to an inventory. Pass one to --from, or set vm_internet after you convert the Vagrantfile',
    );
  // The file must not run if its result cannot be written.
  if (pathExists(manifest)) return fail(failure('manifest_exists', { path: manifest }));
  const requested = invocation.request.provider?.toLowerCase() ?? null;
  const provider = requested === null ? null : providers.find((name) => name === requested);
  if (provider === undefined) return usageError(`--provider ${requested ?? ''}: expected ${providers.join(' or ')}`);
  const [env, sizes, images] = [readVariables(invocation), sizeOptions(invocation), await readImages(invocation)];
  if (!env.ok) return env;
  if (!sizes.ok) return sizes;
  if (!images.ok) return images;
  if (invocation.global.format === 'text')
    invocation.environment.streams.stderr.write(`running ${oneLine(from)} as a Ruby program, with your rights\n`);
  const overrides = { ...sizes.value, images: images.value };
  const converted = await convertVagrantfile(invocation.environment, {
    vagrantfile,
    manifest,
    provider,
    env: env.value,
    overrides,
  });
  // The host link needs a lab on this machine, and Linux.
  const suggestsCommands = process.platform === 'linux' && invocation.selected?.remote?.server === undefined;
  return converted.ok ? ok(describe(converted.value, vagrantfile, suggestsCommands)) : converted;
}

function readVariables(invocation: InitInvocation): Result<Record<string, string>> {
  const env: Record<string, string> = {};
  for (const text of invocation.request.env) {
    const [, name, given] = /^([A-Za-z_]\w*)(?:=(.*))?$/su.exec(text) ?? [];
    if (name === undefined) return usageError('--env: expected NAME or NAME=VALUE');
    if (name === 'HOME') return usageError('--env HOME: the Vagrantfile always gets an empty home directory');
    const value = given ?? invocation.env[name];
    if (value === undefined) return usageError(`--env ${name}: the variable is not set. Write --env ${name}=VALUE`);
    env[name] = value;
  }
  return ok(env);
}

async function readImages(invocation: InitInvocation): Promise<Result<Map<string | null, string>>> {
  const images = new Map<string | null, string>();
  for (const text of invocation.request.image) {
    const separator = text.lastIndexOf('=');
    const image = text.slice(separator + 1).toLowerCase();
    const checked = await checkImage(invocation, image);
    if (!checked.ok) return checked;
    images.set(separator < 0 ? null : text.slice(0, separator), image);
  }
  return ok(images);
}

function describe(conversion: Conversion, vagrantfile: string, suggestsCommands: boolean): NewManifest {
  const { text, provider, machines, findings, variables } = conversion;
  const suggested = findings.filter(({ level, next }) => suggestsCommands && level === 'note' && next !== undefined);
  const commands = suggested.flatMap(({ next }) => (next === undefined ? [] : [[next.join(' '), next] as const]));
  const shown = findings.filter((finding) => !suggested.includes(finding));
  const differences = findingLines(shown, 'behavior');
  const names = (passed: boolean): string =>
    oneLine(variables.flatMap((variable) => (variable.passed === passed ? variable.name : [])).join(', '));
  const nodes = machines.filter(({ skipped }) => !skipped).length;
  return {
    text,
    origin: `${nodes} ${nodes === 1 ? 'node' : 'nodes'}, from the ${provider} settings`,
    exit: differences.length === 0 ? 0 : exitCodes.partial,
    json: {
      from: vagrantfile,
      provider,
      complete: differences.length === 0,
      machines,
      variables,
      findings: findingsJson(findings),
    },
    next: (run) => [['plan'], ['up'], ...new Map(commands).values()].map(run),
    lines: [
      ...findingLines(shown, 'note'),
      ...(names(true) === ''
        ? []
        : [`note: the file read ${names(true)}; settings such as sizes and names may have the values`]),
      ...(names(false) === '' ? [] : [`note: the file read ${names(false)}, and got no value. To pass one, use --env`]),
      ...differences,
      ...(differences.length === 0
        ? []
        : ['The lab differs from the Vagrantfile. Review the lines that start with "differs".']),
    ],
  };
}
