// The last line of a converted manifest, which holds the options of its conversion and shows whether it was edited.
import { createHash } from 'node:crypto';
import * as z from 'zod';
import { inspectPath } from './adapters.ts';

const prefix = '# Until you edit this file, init --from with other options rewrites it: ';

const optionsSchema = z.record(z.string(), z.union([z.string(), z.array(z.string()).readonly()]));

/** As on the command line, with paths relative to the manifest. */
export type ConversionOptions = Readonly<z.infer<typeof optionsSchema>>;

export function withStamp(text: string, options: ConversionOptions): string {
  // YAML has line breaks that JSON does not escape.
  const json = JSON.stringify(options).replaceAll(
    /[\p{Cc}\u2028\u2029]/gu,
    (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
  const stamped = `${text}${prefix}${json}`;
  return `${stamped} ${createHash('sha256').update(stamped).digest('hex').slice(0, 12)}\n`;
}

/** Returns null if the file has no readable stamp. */
export function readStamp(
  manifest: string,
): { readonly options: ConversionOptions; readonly isEdited: boolean } | null {
  const file = inspectPath(manifest);
  if (file?.kind !== 'file') return null;
  const start = file.text.lastIndexOf(prefix);
  const json = start < 0 ? undefined : /^.*\}/u.exec(file.text.slice(start + prefix.length))?.[0];
  try {
    const options = optionsSchema.parse(JSON.parse(json ?? ''));
    return { options, isEdited: withStamp(file.text.slice(0, start), options) !== file.text };
  } catch {
    return null;
  }
}
