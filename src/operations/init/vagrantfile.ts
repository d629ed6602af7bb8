// `init --from` for a Vagrantfile: reads the options and converts the file.
import { providers } from '../../convert/vagrant/recording.ts';
import { oneLine } from '../../core/base/text.ts';
import { fail, failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import type { OperationContext } from '../../lab/context.ts';
import { type Conversion, convertVagrantfile, pathExists } from '../../lab/convert.ts';
import type { InitRequest, NewManifest } from './new-manifest.ts';
import { checkImage, sizeOptions } from './settings.ts';

export interface VagrantSource extends Omit<Conversion, 'text'> {
  readonly kind: 'vagrantfile';
  /** Absolute. */
  readonly from: string;
}

/** The paths are absolute. */
export async function manifestOfVagrantfile(
  request: InitRequest,
  context: OperationContext,
  { vagrantfile, manifest }: Readonly<Record<'vagrantfile' | 'manifest', string>>,
): Promise<Result<NewManifest<VagrantSource>>> {
  if (request.internet.length > 0)
    return usageError(
      '--internet applies only to an inventory. Pass one to --from, or set vm_internet after you convert the Vagrantfile',
    );
  // The file must not run if its result cannot be written.
  if (pathExists(manifest)) return fail(failure('manifest_exists', { path: manifest }));
  const requested = request.provider?.toLowerCase() ?? null;
  const provider = requested === null ? null : providers.find((name) => name === requested);
  if (provider === undefined) return usageError(`--provider ${requested ?? ''}: expected ${providers.join(' or ')}`);
  const [env, sizes, images] = [
    readVariables(request, context),
    sizeOptions(request),
    await readImages(request, context),
  ];
  if (!env.ok) return env;
  if (!sizes.ok) return sizes;
  if (!images.ok) return images;
  context.onNotice?.(`running ${oneLine(request.from ?? vagrantfile)} as a Ruby program, with your rights`);
  const overrides = { ...sizes.value, images: images.value };
  const converted = await convertVagrantfile(context.environment, {
    vagrantfile,
    manifest,
    provider,
    env: env.value,
    overrides,
  });
  if (!converted.ok) return converted;
  const { text, ...conversion } = converted.value;
  return ok({ text, source: { kind: 'vagrantfile', from: vagrantfile, ...conversion } });
}

function readVariables(request: InitRequest, context: OperationContext): Result<Record<string, string>> {
  const env: Record<string, string> = {};
  for (const text of request.env) {
    const [, name, given] = /^([A-Za-z_]\w*)(?:=(.*))?$/su.exec(text) ?? [];
    if (name === undefined) return usageError('--env: expected NAME or NAME=VALUE');
    if (name === 'HOME') return usageError('--env HOME: the Vagrantfile always gets an empty home directory');
    const value = given ?? context.env[name];
    if (value === undefined) return usageError(`--env ${name}: the variable is not set. Write --env ${name}=VALUE`);
    env[name] = value;
  }
  return ok(env);
}

async function readImages(
  request: InitRequest,
  context: OperationContext,
): Promise<Result<Map<string | null, string>>> {
  const images = new Map<string | null, string>();
  for (const text of request.image) {
    const separator = text.lastIndexOf('=');
    const image = text.slice(separator + 1).toLowerCase();
    const checked = await checkImage(context, image);
    if (!checked.ok) return checked;
    images.set(separator < 0 ? null : text.slice(0, separator), image);
  }
  return ok(images);
}
