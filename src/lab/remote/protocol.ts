// The functions that a client and its worker on a server offer each other. Both run the same build, so the protocol has
// no version. One operation runs at a time.
import type { Uuid } from '../../core/base/primitives.ts';
import type { Checkout } from '../../core/checkouts/model.ts';
import type { Result } from '../../core/errors/result.ts';
import type { Event } from '../../core/events.ts';
import type { LoadedManifest } from '../../core/manifest/loaded.ts';
import type { StepEnd } from '../../core/provision/launch.ts';
import type { SecretSource } from '../../core/provision/model.ts';
import type { FileTree } from '../../core/provision/trees.ts';
import type { NodeOutput } from '../../engine/guests/guest-access.ts';
import type { CheckedCheckout, Checkouts } from '../../ports/checkouts.ts';
import type { ClientProject } from '../../ports/client.ts';
import type { Answer, Confirmation } from '../../ports/host.ts';
import type { PasswordStore, PlaybookRequest, Secret } from '../../ports/provision.ts';
import type { LogAddition } from '../context.ts';

/** The client sends a heartbeat. The worker aborts its operation when that stops or the stream ends. */
export const heartbeatMs = 5000;

/** Longer than ssh's keepalives, so that the client gives up first. A failed network closes no stream on the server. */
export const silenceLimitMs = 45_000;

export const forwardedVariables = ['PADDOCK_MIRROR', 'PADDOCK_CHECKPOINT_BUDGET'];

export interface ServerCall<Name extends string = string> {
  /** The name of the lab on the server. */
  readonly lab: string;
  readonly operation: Name;
  readonly request: object;
  /** The client's working directory. */
  readonly cwd: string | null;
  /** The client's values of `forwardedVariables`. */
  readonly env: Readonly<Record<string, string>>;
  /** Whether the client can run playbooks. */
  readonly ansible: Result<void>;
  /** The client wants the output of guest commands as it arrives. */
  readonly streamsOutput: boolean;
  readonly transfer: Transfer | null;
}

/** `field` of the request is a path on the client. The operation uses a temporary file on the server in its place. */
export type Transfer =
  | { readonly direction: 'upload'; readonly field: string; readonly sizeBytes: number }
  | { readonly direction: 'download'; readonly field: string };

export interface LabKeys {
  readonly login: string;
  readonly knownHosts: string;
  readonly inherited: string | null;
}

/** Reads the file of a transfer, on the side that has it. */
type ReadChunk = (offset: number) => Promise<Result<Uint8Array | null>>;

export interface ServerFunctions<Name extends string = string> {
  run(call: ServerCall<Name>): Promise<Result<unknown>>;
  /** Acts like the signal of that name. */
  abort(reason: string): void;
  /** True if the lab has a state, nodes or disks. */
  labExists(lab: string): Promise<Result<boolean>>;
  /** Returns null if the lab has no readable state. */
  readLabId(lab: string): Promise<Result<Uuid | null>>;
  /** `inheritedKey` is that of a `GuestTarget`. Returns null if the lab has no keys. */
  readKeys(lab: string, inheritedKey: string | null): Promise<Result<LabKeys | null>>;
  readChunk: ReadChunk;
  /** Null ends the input. */
  consoleInput(bytes: Uint8Array | null): void;
  playbookOutput(id: number, text: string): void;
}

export interface ManifestQuery {
  readonly file: string | null;
  /** The text of `file`, if that is a saved manifest in the lab directory on the server. */
  readonly savedText: string | null;
  /** The user's home directory on the server. */
  readonly serverHome: string;
}

/** The client sends only the files and secrets that its own manifest and request name. */
export interface ProjectFunctions
  extends PasswordStore,
    CheckoutFunctions,
    Pick<ClientProject, 'loadProvisioning' | 'readPlaybookInputs'> {
  loadManifest(query: ManifestQuery): Promise<Result<LoadedManifest>>;
  locateManifest(file: string | null): Promise<string | null>;
  readSecret(source: SecretSource): Promise<Secret>;
  /** Returns the size of the payload, and starts it from the beginning. */
  pack(tree: FileTree): Promise<Result<number>>;
  /** Returns the next chunk of the payload of the tree with this subject. */
  readPayload(subject: string): Promise<Result<Uint8Array>>;
  checkSize(tree: FileTree): Promise<Result<void>>;
  runPlaybook(
    id: number,
    request: Omit<PlaybookRequest, 'inventory' | 'blockedHosts' | 'policy' | 'signal' | 'onOutput'>,
  ): Promise<Result<StepEnd>>;
  cancelPlaybook(id: number): void;
  /** Reads the script of `provision --script`. */
  readScript(): Promise<Result<Uint8Array>>;
}

export interface CheckoutFunctions {
  /** Checks the checkout, and returns the number of an archive that starts with its first read. */
  openCheckout(checkout: Checkout): Promise<Result<CheckedCheckout & { readonly id: number }>>;
  /** Returns the next chunk, or null at the end. */
  readCheckout(id: number): Promise<Result<Uint8Array | null>>;
  readCheckoutSettings: Checkouts['readSettings'];
  findUnfetched: Checkouts['findUnfetched'];
}

export interface UserFunctions {
  emit(event: Event): void;
  confirm(question: Confirmation): Promise<Answer>;
  output(output: NodeOutput): Promise<void>;
  log(addition: LogAddition): Promise<void>;
  capture(bytes: Uint8Array): Promise<boolean>;
}

export interface ConsoleFunctions {
  attachConsole(isAttached: boolean): void;
  consoleOutput(bytes: Uint8Array): Promise<void>;
}

export interface TransferFunctions {
  readChunk: ReadChunk;
  /** Makes the client fetch the file that the operation has written. */
  download(sizeBytes: number): Promise<Result<void>>;
}

interface ConnectionFunctions {
  /** The worker must not be kept for a later command. */
  retire(): void;
}

/** A call offers only the functions that its operation needs. */
export type ClientFunctions = ConnectionFunctions &
  ProjectFunctions &
  UserFunctions &
  ConsoleFunctions &
  TransferFunctions;
