// Schemas of variable values, for the editor JSON Schema. They mirror what the value readers accept.
import * as z from 'zod';
import { shareTransports } from '../spec/devices.ts';
import { sizePattern } from '../spec/units.ts';
import { modePattern, ownerPattern } from './step-options.ts';
import { diskNamePattern, forwardPattern, localhostNames, portRangePattern } from './device-readers.ts';
import { retryRange, rerunChoices } from './step-readers.ts';
import { falseWords, trueWords } from './value-readers.ts';

const size = z.union([z.number().positive(), z.string().regex(sizePattern)]);

function integer(min: number, max: number): z.ZodType {
  return z.union([z.int().min(min).max(max), z.string().regex(min > 0 ? /^\+?[1-9][0-9]*$/ : /^[-+]?[0-9]+$/)]);
}

/** The enum gives editors their completions. The pattern allows any case, for which JSON Schema has no flag. */
function choice(words: readonly string[]): z.ZodType {
  const pattern = words.join('|').replaceAll(/[a-z]/g, (letter) => `[${letter}${letter.toUpperCase()}]`);
  return z.union([z.enum(words), z.string().regex(new RegExp(`^(${pattern})$`))]);
}

function oneOrMany(item: z.ZodType, max?: number): z.ZodType {
  return z.union([max === undefined ? z.array(item) : z.array(item).max(max), item]);
}

const boolean = z.union([z.boolean(), choice([...trueWords, ...falseWords])]);

const path = z.string().regex(/^\/+[^/]/);

const mountedDisk = z.strictObject({
  path: path.describe('mount point, which also identifies the disk'),
  size: size.describe('GiB, or a size with a unit; default 128').optional(),
  fs: choice(['auto', 'xfs', 'ext4']).optional(),
  persistent: boolean.describe('kept by destroy and recreate; default false').optional(),
  options: oneOrMany(z.string()).describe('mount options, such as noatime').optional(),
});

const rawDisk = mountedDisk.omit({ path: true, options: true }).extend({
  name: z.string().regex(diskNamePattern).describe('identifies the disk, which is /dev/disk/by-id/virtio-NAME'),
  fs: choice(['none']),
});
const disk = z.union([mountedDisk, rawDisk]);

const share = z.strictObject({
  host: z.string().min(1).describe('host directory: absolute, relative to the manifest, or ~/...'),
  guest: path.describe('mount point in the guest'),
  readonly: boolean.describe('default true').optional(),
  transport: choice(shareTransports).describe('for all shares of the node; default virtiofs, or else 9p').optional(),
  cache: boolean.describe('lets the guest cache a virtiofs share for one second; default false').optional(),
  private: boolean
    .describe('gives the node its own copy of a Git checkout, and mounts nothing; default false')
    .optional(),
  workdir: boolean.describe('ssh and exec start in the matching guest directory; default false').optional(),
  same_path: boolean.describe('also shows the share at its host path; default false').optional(),
  watch: boolean.describe('raises file events in the guest for edits on the host; default false').optional(),
  guest_dirs: oneOrMany(z.string().min(1))
    .describe('directories in the share that the guest keeps on its root disk')
    .optional(),
  inputs: oneOrMany(z.string().min(1)).describe('paths in the directory that steps read, for the cache').optional(),
});

const alias = z.string().regex(/^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$/);
const extraHost = z.strictObject({ address: z.ipv4(), names: z.union([z.array(alias).min(1), alias]) });

const portRange = z.union([z.int().min(1).max(65_535), z.string().regex(portRangePattern)]);
const forward = z.union([
  z.int().min(1).max(65_535),
  z.string().regex(forwardPattern),
  z.strictObject({
    host: z
      .union([portRange, choice(['auto'])])
      .describe('default auto: Paddock picks a free port')
      .optional(),
    guest: portRange,
    address: z.ipv4().describe('host address to listen on; default 127.0.0.1').optional(),
    guest_address: z
      .union([z.ipv4(), z.enum(localhostNames)])
      .describe('guest address to connect to; default 10.0.2.15')
      .optional(),
    protocol: choice(['tcp', 'udp']).describe('default tcp').optional(),
  }),
]);

const scalar = z.union([z.string(), z.number(), z.boolean()]);
const secret = z.union([z.strictObject({ from_env: z.string() }), z.strictObject({ from_file: z.string() })]);
const environment = z.record(z.string(), z.union([scalar, secret]));
const step = z.strictObject({
  name: scalar.describe('unique; identifies the step'),
  hosts: oneOrMany(z.string()).describe('groups or nodes, also with :! and :&; default all').optional(),
  run: scalar.describe('shell commands').optional(),
  script: z.string().describe('script file, relative to the manifest').optional(),
  copy: z.string().describe('file or directory; a trailing slash copies the contents').optional(),
  to: z.string().describe('destination of copy').optional(),
  wait: scalar.describe('shell command to repeat until it succeeds').optional(),
  playbook: z.string().describe('Ansible playbook, relative to the manifest').optional(),
  run_on: choice(['host', 'control']).describe('where the playbook runs; default host').optional(),
  inputs: oneOrMany(z.string()).describe('files and directories that the playbook reads, for up --cache').optional(),
  args: oneOrMany(scalar)
    .describe('arguments of run, script or ansible-playbook: a list, or shell words in one string')
    .optional(),
  extra_vars: z
    .record(z.string(), z.unknown())
    .describe('variables for the playbook, passed as --extra-vars')
    .optional(),
  localhost: boolean.describe("also run the playbook's plays for localhost; default true").optional(),
  galaxy: oneOrMany(scalar).describe('arguments of ansible-galaxy, which runs before the playbook').optional(),
  login: boolean.describe('run in a Bash login shell; default false').optional(),
  exclude: oneOrMany(scalar).describe('files that copy leaves out, as in .gitignore').optional(),
  mode: z
    .union([z.int().min(0).max(7777), z.string().regex(modePattern)])
    .describe('octal mode of the copied files')
    .optional(),
  owner: z
    .union([z.int().min(0), z.string().regex(ownerPattern)])
    .describe('user or user:group of the copied files')
    .optional(),
  sudo: boolean.optional(),
  become: boolean.describe('another name for sudo').optional(),
  env: environment.optional(),
  timeout: z.string().or(z.number()).describe('such as 90s or 10m; default 1h, or 5m for wait').optional(),
  retries: integer(retryRange.min, retryRange.max).optional(),
  reboot: boolean.describe('reboot after success; default false').optional(),
  rerun: choice(rerunChoices).describe('default never').optional(),
  serial: boolean.describe('run on one node at a time, in manifest order; default false').optional(),
  manual: boolean.describe('run only with provision --step; default false').optional(),
});

const block = z.strictObject({
  steps: oneOrMany(step).describe('steps that take the other options of this block as their defaults'),
  ...step.pick({ hosts: true, sudo: true, become: true, login: true, env: true }).shape,
  name: scalar.describe('only a comment').optional(),
  serial: boolean.describe('each node finishes all steps before the next node begins; default false').optional(),
});

const primitives = {
  any: z.unknown(),
  text: z.string(),
  number: z.number(),
  address: z.ipv4(),
  boolean,
  size,
  environment,
};

/** The building blocks for the JSON Schema of a variable. */
export const valueSchemas = {
  ...primitives,
  integer,
  choice,
  oneOrMany,
  disk,
  share,
  alias,
  extraHost,
  forward,
  step: z.union([step, block]),
};

export type ValueSchemas = typeof valueSchemas;
