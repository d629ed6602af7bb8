// The context of an operation on a server. The ports that need the user or the project call the client.
import { readFile } from 'node:fs/promises';
import { isAbsolute, join, normalize } from 'node:path';
import { type PassThrough, Writable } from 'node:stream';
import { isBelow } from '../core/base/paths.ts';
import type { Checkout } from '../core/checkouts/model.ts';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import type { DownloadProgress } from '../core/image/records.ts';
import { type Payload, payloadChunkBytes } from '../core/provision/launch.ts';
import type { FileTree } from '../core/provision/trees.ts';
import { userHome } from '../lab/compose.ts';
import type { OperationContext, OutputSink } from '../lab/context.ts';
import type { Environment, LabPorts, Streams } from '../lab/environment.ts';
import { type Channel, receivePayload, withTransferDirectory } from '../lab/remote/adapters.ts';
import type { ClientFunctions, ServerCall } from '../lab/remote/protocol.ts';
import { openContext } from '../operations/open-context.ts';
import type { Checkouts, PackOptions } from '../ports/checkouts.ts';
import type { ClientProject } from '../ports/client.ts';
import type { StepHost } from '../ports/provision.ts';

type Client = Channel<ClientFunctions>;

export interface ClientSession {
  readonly client: Client;
  readonly signal: AbortSignal;
  readonly consoleInput: PassThrough;
  /** Receives the output of each playbook that the client runs. */
  readonly playbooks: Map<number, (text: string) => void>;
  /** Rewrites the paths in events and questions. */
  readonly rename?: <T>(value: T) => T;
}

export function openClientContext(call: ServerCall, home: string, session: ClientSession): OperationContext {
  const { client, signal, rename = <T>(value: T): T => value } = session;
  const env = { ...process.env, ...call.env };
  const environment: Environment = {
    ...{ env, home, signal, cwd: process.cwd() },
    streams: consoleStreams(session),
    openEvents: () =>
      Promise.resolve({
        emit: (event) => {
          client.send('emit', rename(event));
        },
      }),
    approver: {
      confirm: async (question) =>
        (await client.call('confirm', rename(question)))?.answer ?? { kind: 'declined', typed: null },
    },
  };
  const onOutput: OutputSink = async (output) => {
    await client.call('output', output);
  };
  const local = openContext(ok(null), environment);
  const project = clientProject(client, { home, serverHome: userHome(env) });
  const withClient = (ports: Result<LabPorts>): Result<LabPorts> => {
    if (!ports.ok) return ports;
    return ok({
      ...ports.value,
      client: project,
      stepHost: { ...ports.value.stepHost, ...clientStepHost(call, home, session) },
      checkouts: clientCheckouts(client, ports.value.checkouts),
      scripts: { read: () => ask(client.call('readScript')) },
    });
  };
  return {
    ...local,
    cwd: call.cwd,
    readOnlyPorts() {
      const ports = local.readOnlyPorts();
      if (!ports.ok) return ports;
      const inspection: typeof ports.value.inspection = async () => {
        const own = await ports.value.inspection();
        return { ...own, checkouts: clientCheck(client, own.checkouts) };
      };
      return ok({ ...ports.value, client: project, inspection });
    },
    ports: async () => withClient(await local.ports()),
    onLog: async (addition) => {
      await client.call('log', addition);
    },
    onCapture: async (bytes) => (await client.call('capture', bytes))?.answer ?? false,
    ...(call.streamsOutput && { onOutput }),
  };
}

/** Without its client, an operation has been interrupted. */
export async function ask<T>(answered: Promise<{ readonly answer: Result<T> } | null>): Promise<Result<T>> {
  return (await answered)?.answer ?? fail(failure('interrupted', { command: 'the connection to the client' }));
}

function clientProject(
  client: Client,
  { home, serverHome }: { readonly home: string; readonly serverHome: string },
): ClientProject {
  return {
    async loadManifest({ file }) {
      const isSaved = file !== null && isAbsolute(file) && isBelow(normalize(file), home);
      const savedText = isSaved ? await readFile(file, 'utf8').catch(() => null) : null;
      return ask(client.call('loadManifest', { file, savedText, serverHome }));
    },
    locateManifest: async ({ file }) => (await client.call('locateManifest', file))?.answer ?? null,
    loadProvisioning(env) {
      const proxies = Object.entries(env).filter(([name]) => /^(?:https?|all|no)_proxy$/iu.test(name));
      return ask(client.call('loadProvisioning', Object.fromEntries(proxies)));
    },
    readPlaybookInputs: () => ask(client.call('readPlaybookInputs')),
  };
}

/** A checkout that was a share is a directory of the server. Its work still returns to the client. */
function clientCheckouts(client: Client, own: Checkouts): Checkouts {
  async function* fetchArchive(checkout: Checkout, options?: PackOptions): AsyncGenerator<Result<Uint8Array>> {
    const opened = await ask(client.call('openCheckout', checkout));
    if (opened.ok) options?.onSkippedHooks?.(opened.value.skippedHooks);
    const read = (): Promise<Result<Uint8Array | null>> =>
      opened.ok ? ask(client.call('readCheckout', opened.value.id)) : Promise.resolve(opened);
    let chunk = await read();
    for (; chunk.ok && chunk.value !== null; chunk = await read()) yield ok(chunk.value);
    if (!chunk.ok) yield chunk;
  }
  return {
    ...own,
    ...clientCheck(client, own),
    pack: (checkout, options) => (checkout.fromShare ? own.pack(checkout, options) : fetchArchive(checkout, options)),
    readSettings: async (checkout) =>
      checkout.fromShare
        ? own.readSettings(checkout)
        : ((await client.call('readCheckoutSettings', checkout))?.answer ?? []),
    findUnfetched: async (surveyed) =>
      (await client.call('findUnfetched', surveyed))?.answer ??
      own.findUnfetched({ ...surveyed, checkout: { ...surveyed.checkout, host: null } }),
  };
}

function clientCheck(client: Client, own: Pick<Checkouts, 'check'>): Pick<Checkouts, 'check'> {
  return {
    check: (checkout) => (checkout.fromShare ? own.check(checkout) : ask(client.call('openCheckout', checkout))),
  };
}

/** The logs stay on the server. */
function clientStepHost(
  { ansible }: ServerCall,
  home: string,
  { client, playbooks, signal: operation }: ClientSession,
): Omit<StepHost, 'appendLog' | 'readAnsibleScripts' | 'runAnsible'> {
  return {
    readSecret: async (source) =>
      (await client.call('readSecret', source))?.answer ?? { problem: 'the connection to the client was lost' },
    pack: (tree) => fetchPayload({ client, signal: operation }, home, tree),
    checkSize: (tree) => ask(client.call('checkSize', tree)),
    requireAnsible: () => ansible,
    exportPasswords: () => ask(client.call('exportPasswords')),
    importPasswords: (files) => ask(client.call('importPasswords', files)),
    savePasswords: () => ask(client.call('savePasswords')),
    checkPasswords: async (id) => (await client.call('checkPasswords', id))?.answer ?? false,
    restorePasswords: (id) => ask(client.call('restorePasswords', id)),
    async runPlaybook({ inventory: _, blockedHosts: _blocked, policy: _policy, signal, onOutput, ...request }) {
      const id = playbooks.size;
      playbooks.set(id, onOutput);
      const cancel = (): void => {
        client.send('cancelPlaybook', id);
      };
      const answered = client.call('runPlaybook', id, request);
      if (signal.aborted) cancel();
      signal.addEventListener('abort', cancel);
      // A client that loses its server stops Ansible, as it does after Ctrl-C.
      const end = (await answered)?.answer ?? ok({ kind: 'cancelled' } as const);
      signal.removeEventListener('abort', cancel);
      return end;
    },
  };
}

/** The payload crosses the network once, however many nodes receive it. */
async function fetchPayload(
  { client, signal }: Pick<ClientSession, 'client' | 'signal'>,
  home: string,
  tree: FileTree,
): Promise<Result<Payload>> {
  const size = await ask(client.call('pack', tree));
  if (!size.ok) return size;
  const source = { sizeBytes: size.value, read: () => ask(client.call('readPayload', tree.subject)) };
  const onProgress = (progress: DownloadProgress): void => {
    if (size.value > payloadChunkBytes)
      client.send('emit', { kind: 'download', progress: { ...progress, image: tree.subject } });
  };
  return withTransferDirectory(home, (directory) =>
    receivePayload(join(directory, 'payload'), { source, signal, verb: 'uploaded', onProgress }),
  );
}

/** Only `console` uses the streams. It switches to raw mode for as long as it reads the input. */
function consoleStreams({ client, consoleInput }: ClientSession): Streams {
  const stdout = new Writable({
    writev(chunks, done) {
      const bytes = Buffer.concat(chunks.map(({ chunk }) => chunk as Buffer));
      client.call('consoleOutput', bytes).then(() => {
        done();
      }, done);
    },
  });
  const setRawMode = (isAttached: boolean): void => {
    client.send('attachConsole', isAttached);
  };
  return {
    stdin: Object.assign(consoleInput, { setRawMode }),
    stdout: stdout.on('error', () => undefined),
    stderr: process.stderr,
  };
}
