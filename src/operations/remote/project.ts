// Serves the user's project to an operation on a server: the resolved manifest, the files and secrets that it names, and
// its playbooks. Any manifest that the worker names is resolved, but files and secrets are sent only for the manifest of
// the user's command. A request for anything else throws.
import { Readable } from 'node:stream';
import { playbookSettings } from '../../core/ansible/playbook-arguments.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import type { LoadedManifest } from '../../core/manifest/loaded.ts';
import type { Payload } from '../../core/provision/launch.ts';
import type { InventorySource, Provisioning, ProvisionStep } from '../../core/provision/model.ts';
import { type FileTree, runsOnControl, sentTree } from '../../core/provision/trees.ts';
import { canonicalJson } from '../../core/spec/spec.ts';
import type { LabPorts, ReadOnlyPorts } from '../../lab/environment.ts';
import { loadManifest, locateManifest } from '../../lab/manifest.ts';
import { readPlaybookInputs, readProvisioning } from '../../lab/provisioning.ts';
import { createManifestFiles } from '../../lab/remote/adapters.ts';
import type { Worker } from '../../lab/remote/connection.ts';
import { fetchKeys, type RemoteLab, routeHosts } from '../../lab/remote/lab.ts';
import type { ProjectFunctions } from '../../lab/remote/protocol.ts';
import type { PasswordStore } from '../../ports/provision.ts';
import type { Layout } from '../../ports/state.ts';
import type { OperationName } from '../call.ts';
import { specs } from '../specs.ts';
import { serveCheckouts } from './checkouts.ts';

interface ProjectCall {
  readonly lab: RemoteLab;
  readonly worker: Worker;
  readonly ports: Pick<ReadOnlyPorts, 'manifests' | 'identifiers'> &
    Pick<LabPorts, 'scripts' | 'stepHost' | 'checkouts'> & { readonly layout: Layout };
  readonly operation: OperationName;
  readonly request: object;
  /** Decides whether the manifest of the user's command may be served. */
  readonly acceptAccess: (manifest: LoadedManifest) => Promise<Result<void>>;
}

/** `finish` waits until no playbook runs, and closes the files that were being sent. */
export function serveProject(call: ProjectCall): { functions: ProjectFunctions; finish: () => Promise<void> } {
  const { lab, worker, ports, operation } = call;
  const request: Partial<Readonly<Record<'file' | 'script' | 'args' | 'terminal', unknown>>> = call.request;
  const { cwd, signal } = lab.environment;
  /** The manifest of the user's command. The server also asks for the groups and hosts of earlier manifests. */
  let applied: LoadedManifest | undefined;
  let provisioning: Provisioning | undefined;
  const playbooks = new Map<number, { readonly cancel: AbortController; readonly end: Promise<unknown> }>();
  const uploads = new Map<string, Upload>();
  const findStep = (
    what: string,
    matches: (step: ProvisionStep) => boolean,
  ): { step: ProvisionStep; inventory: InventorySource } => ({
    step: granted(provisioning?.steps.find(matches), what),
    inventory: granted(provisioning, what).inventory,
  });
  /** The client decides which files are left out. */
  const ownTree = ({ subject, path, source }: FileTree): FileTree => {
    const own = granted(provisioning, path);
    const trees = own.steps.flatMap((step) => sentTree(own, step) ?? []);
    const tree = trees.find((each) => each.subject === subject && each.path === path && each.source === source);
    return granted(tree, path);
  };

  /** Only a command that runs steps saves or uses a template. */
  const templatePasswords = (): PasswordStore =>
    provisioning === undefined || specs[operation].changes === 'nothing' ? refuse('the passwords') : ports.stepHost;

  const archives: AsyncIterator<Result<Uint8Array>>[] = [];
  const manifestOfCheckouts = async (mayRead: boolean): Promise<LoadedManifest | undefined> => {
    if (applied !== undefined || !mayRead) return applied;
    const location = { file: null, cwd: lab.selected.project ?? cwd };
    const loaded = await loadManifest(ports, location, { name: lab.record.server, home: null });
    return loaded.ok ? loaded.value : undefined;
  };

  const functions: ProjectFunctions = {
    ...serveCheckouts(ports.checkouts, manifestOfCheckouts, archives),
    exportPasswords: () => (operation === 'export' ? ports.stepHost.exportPasswords() : refuse('the passwords')),
    importPasswords: (files) =>
      operation === 'import' ? ports.stepHost.importPasswords(files) : refuse('the passwords'),
    checkPasswords: (id) => ports.stepHost.checkPasswords(id),
    savePasswords: () => templatePasswords().savePasswords(),
    restorePasswords: (id) => templatePasswords().restorePasswords(id),
    async loadManifest({ file, savedText, serverHome }) {
      const isRequested = file === (request.file ?? null);
      if (file === '-' && !isRequested) refuse('the standard input');
      const { imageOverride } = ports.manifests;
      const source =
        savedText === null
          ? { file, manifests: ports.manifests }
          : {
              file: '-',
              manifests: { ...createManifestFiles(Readable.from([Buffer.from(savedText)])), imageOverride },
            };
      const server = { name: lab.record.server, home: serverHome };
      const loaded = await loadManifest(source, { file: source.file, cwd }, server);
      if (!loaded.ok) return loaded;
      const isApplied = isRequested && specs[operation].manifest === 'files' && (savedText === null || file !== null);
      if (isApplied) {
        const accepted = await call.acceptAccess(loaded.value);
        if (!accepted.ok) return accepted;
        applied = loaded.value;
      }
      const { inventory, userData } = loaded.value;
      return ok({ ...loaded.value, inventory: { ...inventory, text: '' }, userData: isApplied ? userData : new Map() });
    },
    locateManifest: (file) => locateManifest(ports, { file: file === '-' ? refuse('the standard input') : file, cwd }),
    async loadProvisioning(env) {
      const read = await readProvisioning(ports, granted(applied, 'the steps of a manifest'), env);
      if (!read.ok) return read;
      provisioning = read.value;
      const { inventory, steps } = provisioning;
      // The control node gets the project's files, and a manifest from stdin is not among them.
      const needsText = inventory.path === null && steps.some(runsOnControl);
      return ok({ ...provisioning, inventory: { ...inventory, text: needsText ? inventory.text : '' } });
    },
    readPlaybookInputs: () => readPlaybookInputs(ports, granted(provisioning, 'the inputs of a playbook')),
    readSecret(source) {
      const usesSecret = ({ env, nodeEnv }: ProvisionStep): boolean =>
        [env, ...(nodeEnv?.values() ?? [])]
          .flatMap((each) => Object.values(each))
          .some((each) => canonicalJson(each) === canonicalJson(source));
      return ports.stepHost.readSecret(source, findStep('a secret', usesSecret).inventory.directory);
    },
    async pack(tree) {
      const payload = await ports.stepHost.pack(ownTree(tree));
      if (!payload.ok) return payload;
      await uploads.get(tree.subject)?.close();
      uploads.set(tree.subject, openUpload(payload.value));
      return ok(payload.value.sizeBytes);
    },
    readPayload: (subject) => granted(uploads.get(subject), `the files of ${subject}`).next(),
    checkSize: (tree) => ports.stepHost.checkSize(ownTree(tree)),
    runPlaybook(
      id,
      {
        hosts,
        peers,
        facts,
        arguments: args,
        variables,
        timeoutSeconds,
        stepArguments,
        extraVars,
        galaxy,
        addedArguments,
        terminal,
      },
    ) {
      if (canonicalJson(addedArguments ?? []) !== canonicalJson(request.args ?? [])) refuse('other arguments');
      if (terminal !== undefined && request.terminal !== true) refuse('the terminal');
      const options = args.slice(0, -1);
      const settings = {
        ...(stepArguments && { stepArguments }),
        ...(extraVars !== undefined && { extraVars }),
        ...(galaxy && { galaxy }),
      };
      const { inventory } = findStep(
        `ansible-playbook ${args.join(' ')}`,
        (step) =>
          step.action.kind === 'playbook' &&
          step.action.path === args.at(-1) &&
          canonicalJson(playbookSettings(step)) === canonicalJson(settings) &&
          options.every((option) => option === '--become' || option.startsWith('--limit=')) &&
          Object.keys(variables).every((name) => Object.hasOwn(step.env, name)),
      );
      const { nodes, blockedHosts, policy } = granted(provisioning, 'a playbook');
      if (!peers.every((peer) => nodes.some(({ hostKey }) => hostKey === peer))) refuse('the facts of another host');
      const cancel = new AbortController();
      const run = async (): ReturnType<ProjectFunctions['runPlaybook']> => {
        const keys = await fetchKeys(lab);
        if (!keys.ok) return keys;
        return ports.stepHost.runPlaybook({
          ...{
            inventory,
            blockedHosts,
            policy,
            peers,
            facts,
            arguments: args,
            variables,
            timeoutSeconds,
            addedArguments,
            terminal,
          },
          ...settings,
          hosts: routeHosts(lab, hosts),
          signal: AbortSignal.any([cancel.signal, worker.closed, signal]),
          onOutput: (text) => {
            worker.send('playbookOutput', id, text);
          },
        });
      };
      const end = run();
      playbooks.set(id, { cancel, end });
      return end;
    },
    cancelPlaybook: (id) => playbooks.get(id)?.cancel.abort(),
    readScript: (): Promise<Result<Uint8Array>> =>
      ports.scripts.read(typeof request.script === 'string' ? request.script : refuse('a script'), signal),
  };
  const finish = async (): Promise<void> => {
    await Promise.allSettled([...playbooks.values()].map(({ end }) => end));
    for (const upload of uploads.values()) await upload.close();
    for (const archive of archives) await archive.return?.();
    if (operation === 'purge') await ports.checkouts.removeLeftovers();
  };
  return { functions, finish };
}

interface Upload {
  next(): Promise<Result<Uint8Array>>;
  close(): Promise<unknown>;
}

/** The server asks for several chunks at once. They are answered in order, and all fail after the first that fails. */
function openUpload(payload: Payload): Upload {
  const chunks = payload.read()[Symbol.asyncIterator]();
  let failed: Result<never> | undefined;
  return {
    async next() {
      const chunk = await chunks.next();
      if (chunk.done === true) return granted(failed, 'more data');
      if (!chunk.value.ok) failed = chunk.value;
      return chunk.value;
    },
    close: async () => chunks.return?.(),
  };
}

function granted<T>(value: T | undefined, what: string): T {
  return value ?? refuse(what);
}

function refuse(what: string): never {
  throw new Error(`the server asked for ${what}, which the command does not use`);
}
