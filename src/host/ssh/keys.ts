// Creates a lab's Ed25519 key pairs and pins the guests' host keys in its known_hosts file.
import { generateKeyPair } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import pLimit from 'p-limit';
import type { Uuid } from '../../core/base/primitives.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import { renderKnownHosts } from '../../core/guest/ssh.ts';
import { labPaths } from '../../core/state/paths.ts';
import type { GuestKey, HostKeyEntry } from '../../ports/guest.ts';
import type { Programs } from '../../ports/host.ts';
import { removeTemporaryFile, ensureDirectory, writeFileAtomic } from '../files/atomic-write.ts';
import { catchFileErrors, readPrivateFile, refuseSymlinks } from '../files/fs.ts';
import { type GuestDependencies, sshFiles } from './exec.ts';

const maxKeyBytes = 16 * 1024;

// Nodes start concurrently and write the same files. Each file has one temporary name, so writes are serialized.
const keyPairQueue = pLimit(1);
const controlKeyQueue = pLimit(1);
const knownHostsQueue = pLimit(1);

/**
 * Returns the key pair at `file` and `file.pub`, creating it if necessary. A public key that a crash left unwritten is
 * derived from the private key. The caller must hold the lab's lock.
 */
export function ensureKeyPair(programs: Programs, file: string): Promise<Result<GuestKey>> {
  return keyPairQueue(() => loadOrCreate(programs, file));
}

async function loadOrCreate(programs: Programs, file: string): Promise<Result<GuestKey>> {
  const existing = await readPrivateFile(file, { maxBytes: maxKeyBytes });
  if (!existing.ok) return existing;
  if (existing.value !== null) {
    const cleared = await removeTemporaryFile(file);
    return cleared.ok ? loadPublicKey(programs, file, existing.value) : cleared;
  }
  const pair = await generateKey();
  const written = await writeFileAtomic(file, pair.privateKey, { existing: 'refuse' });
  return written.ok ? writePublicKey(file, pair) : written;
}

async function loadPublicKey(programs: Programs, file: string, privateKey: string): Promise<Result<GuestKey>> {
  const publicFile = `${file}.pub`;
  const existing = await readPrivateFile(publicFile, { maxBytes: maxKeyBytes });
  if (!existing.ok) return existing;
  if (existing.value !== null) {
    const cleared = await removeTemporaryFile(publicFile);
    return cleared.ok ? ok({ privateKey, publicKey: existing.value.trim() }) : cleared;
  }
  const result = await programs.run({
    executable: 'ssh-keygen',
    arguments: ['-y', '-f', file],
    packages: 'openssh-client',
    timeoutMs: 10_000,
  });
  if (!result.ok) return result;
  return writePublicKey(file, { privateKey, publicKey: result.value.stdout.trim() });
}

/** Overwrites any existing public key, which would belong to a deleted private key. */
async function writePublicKey(file: string, pair: GuestKey): Promise<Result<GuestKey>> {
  const written = await writeFileAtomic(`${file}.pub`, `${pair.publicKey}\n`, { existing: 'replace' });
  return written.ok ? ok(pair) : written;
}

/** Returns the public half of the lab's login key, creating the key on first use. */
export async function ensureLoginKey(deps: GuestDependencies): Promise<Result<string>> {
  const created = await ensureDirectory(deps.keysDirectory, { within: dirname(deps.keysDirectory) });
  if (!created.ok) return created;
  const pair = await ensureKeyPair(deps.programs, join(deps.keysDirectory, sshFiles.loginKey));
  return pair.ok ? ok(pair.value.publicKey) : pair;
}

/** Returns the named control key, creating it on first use. Deletes all other control keys. */
export function ensureControlKey(deps: GuestDependencies, name: Uuid): Promise<Result<GuestKey>> {
  const file = basename(labPaths.controlKey(name));
  return controlKeyQueue(async () => {
    const removed = await removeOldControlKeys(deps.keysDirectory, file);
    return removed.ok ? ensureKeyPair(deps.programs, join(deps.keysDirectory, file)) : removed;
  });
}

function removeOldControlKeys(directory: string, currentName: string): Promise<Result<void>> {
  return catchFileErrors({ path: directory, doing: 'remove an earlier control key' }, async () => {
    const names = await readdir(directory);
    const others = names.filter(
      (name) => /^control-[0-9a-f-]{36}(\.pub)?$/u.test(name) && !name.startsWith(currentName),
    );
    const checked = await refuseSymlinks(
      dirname(directory),
      others.map((name) => join(directory, name)),
    );
    if (!checked.ok) return checked;
    for (const name of others) await rm(join(directory, name));
    return ok(undefined);
  });
}

/** Adds or updates known_hosts entries. Fails if known_hosts is not a regular file. */
export function pinHostKeys(directory: string, entries: readonly HostKeyEntry[]): Promise<Result<void>> {
  return knownHostsQueue(() => writeKnownHosts(directory, entries));
}

async function writeKnownHosts(directory: string, entries: readonly HostKeyEntry[]): Promise<Result<void>> {
  const path = join(directory, sshFiles.knownHosts);
  const existing = await readPrivateFile(path, { maxBytes: 1024 * 1024 });
  if (!existing.ok) return existing;
  const text = renderKnownHosts([...entries, ...retainedEntries(existing.value ?? '', directory, entries)]);
  return existing.value === text ? removeTemporaryFile(path) : writeFileAtomic(path, text, { existing: 'replace' });
}

/** Returns the existing entries that are not being replaced and whose host key file still exists. */
function retainedEntries(text: string, directory: string, entries: readonly HostKeyEntry[]): readonly HostKeyEntry[] {
  const replaced = new Set<string>(entries.map(({ uuid }) => uuid));
  return text.split('\n').flatMap((line) => {
    const [name = '', ...key] = line.split(' ');
    const uuid = name as Uuid;
    const isRetained = !replaced.has(name) && existsSync(join(directory, basename(labPaths.hostKey(uuid))));
    return isRetained ? [{ uuid, publicKey: key.join(' ') }] : [];
  });
}

/** Generates the key in-process, which is about a hundred times faster than running ssh-keygen. */
async function generateKey(): Promise<GuestKey> {
  const { privateKey } = await promisify(generateKeyPair)('ed25519');
  const { d, x } = privateKey.export({ format: 'jwk' });
  if (d === undefined || x === undefined) throw new Error('the generated Ed25519 key is incomplete');
  return encodeOpensshKey({ seed: Buffer.from(d, 'base64url'), point: Buffer.from(x, 'base64url') });
}

/** The private seed and public point defined by RFC 8032, 32 bytes each. */
interface Ed25519Key {
  readonly seed: Buffer;
  readonly point: Buffer;
}

const keyType = Buffer.from('ssh-ed25519');
/** The padding block size of an unencrypted key. */
const blockBytes = 8;
const lineLength = 70;

/** Encodes a key without a passphrase or comment, in the format of OpenSSH's PROTOCOL.key. */
export function encodeOpensshKey({ seed, point }: Ed25519Key): GuestKey {
  const publicBlob = Buffer.concat([encodeString(keyType), encodeString(point)]);
  const none = encodeString(Buffer.from('none'));
  const empty = encodeString(Buffer.alloc(0));
  // These two integers only verify decryption, so any equal values work.
  const checkIntegers = Buffer.alloc(8);
  const secret = Buffer.concat([checkIntegers, publicBlob, encodeString(Buffer.concat([seed, point])), empty]);
  const padding = Buffer.from(Array.from({ length: -secret.length & (blockBytes - 1) }, (_, index) => index + 1));
  const file = Buffer.concat([
    Buffer.from('openssh-key-v1\0'),
    none, // cipher
    none, // key derivation function
    empty, // key derivation options
    encodeUint32(1), // number of keys
    encodeString(publicBlob),
    encodeString(Buffer.concat([secret, padding])),
  ]);
  const lines = file.toString('base64').match(new RegExp(`.{1,${lineLength}}`, 'gu')) ?? [];
  return {
    privateKey: ['-----BEGIN OPENSSH PRIVATE KEY-----', ...lines, '-----END OPENSSH PRIVATE KEY-----', ''].join('\n'),
    publicKey: `${keyType.toString()} ${publicBlob.toString('base64')}`,
  };
}

function encodeString(bytes: Buffer): Buffer {
  return Buffer.concat([encodeUint32(bytes.length), bytes]);
}

function encodeUint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}
