import { once } from 'node:events';
import type { Uuid } from '../../src/core/base/primitives.ts';
import { parseMarker } from '../../src/core/guest/results.ts';
import { fail, ok, type Result } from '../../src/core/errors/result.ts';
import type { Guest, GuestInfo, GuestTarget, ScriptResult, ScriptRequest } from '../../src/ports/guest.ts';
import { checkoutCall, runCheckoutCall } from './model-checkouts.ts';
import { recordEffect, type ModelHost } from './model-host.ts';
import { modelRunStep } from './model-steps.ts';
import { modelSurvey } from './model-survey.ts';
import { assertShortCommand } from './command-limit.ts';

/** The Guest port over a model host: a guest answers while its VM runs, and remembers its marker and its mounts. */
export function modelGuest(host: ModelHost): Guest {
  const answer = (target: GuestTarget): Result<GuestInfo> => {
    if (host.vms.get(target.uuid)?.state !== 'running') {
      return fail({
        reason: 'guest_not_ready',
        node: target.name,
        waitedMs: 0,
        lastError: 'connection refused',
      } as const);
    }
    if (!host.pinned.has(target.uuid)) {
      return fail({
        reason: 'guest_identity',
        node: target.name,
        detail: 'its host key is not known',
        differs: 'host key',
      } as const);
    }
    const lines = host.guests.get(target.uuid) ?? [];
    const reboots = host.steps.runs.filter((run) => run === `${target.name} reboot`).length;
    return ok({
      instanceId: target.instanceId ?? target.uuid,
      marker: parseMarker(lines.filter((line) => !line.startsWith('# '))),
      mounts: Object.fromEntries(
        lines.flatMap((line) => {
          const fields = line.split(' ').slice(2);
          if (line.startsWith('# shares '))
            return [[fields.slice(1).join(' '), host.vms.get(target.uuid).hasUnmountedShares ? 'guard' : fields[0]]];
          return line.startsWith('# mounted ') ? [mountOf(fields)] : [];
        }),
      ),
      files: null,
      ...(reboots > 0 && { bootId: `reboot-${reboots}` }),
      clockAheadSeconds: 0,
    });
  };
  const runScript = (target: GuestTarget, run: ModelRun): Result<ScriptResult> => {
    const failures = recordEffect(host, `script ${run.script} ${target.name}`);
    if (failures !== null) return fail(...failures);
    const answered = answer(target);
    return answered.ok ? ok(ran(host, target.uuid, run)) : answered;
  };
  return {
    async awaitReady(target, _wait, work) {
      const failures = recordEffect(host, `ready ${target.name}`);
      const answered = failures === null ? answer(target) : fail(...failures);
      if (!answered.ok) return answered;
      const info = answered.value;
      const stdin = (await work?.input(info)) ?? null;
      return ok({
        info,
        scriptResult: work === undefined || stdin === null ? null : runScript(target, { ...work, stdin }),
      });
    },
    check: (target) => Promise.resolve(answer(target)),
    tryNewLogin: (target) => Promise.resolve(answer(target).ok ? 'accepted' : 'inconclusive'),
    keepOldConnection: () => Promise.resolve(false),
    queryOldConnection: () => Promise.resolve(''),
    run: (_target, [program, status]) => Promise.resolve(ok(program === 'exit' ? Number(status) : 0)),
    // `exit 3` exits with that status. Any other command is echoed.
    capture: async (target, request) => {
      const { name } = target;
      const { command, onOutput, finalInput } = request;
      // Only a user's command reports its connection.
      if (request.onConnectionFailure === undefined) assertShortCommand(command);
      if (checkoutCall(request) !== null) {
        if (!answer(target).ok) return ok(255);
        await onOutput({ from: 'stdout', text: await runCheckoutCall(host, target, request) });
        return ok(0);
      }
      if (finalInput !== undefined) return ok(await modelSurvey(request, host.surveys.get(name)));
      if (command.at(-1)?.endsWith('; reboot')) host.steps.runs.push(`${name} reboot`);
      if (command[0] === 'exit') return ok(Number(command[1]));
      await onOutput({ from: 'stdout', text: `${command.join(' ')}\n` });
      return ok(0);
    },
    // Serves until the signal aborts.
    async proxy(target, { onListening, signal }) {
      const answered = answer(target);
      if (!answered.ok) return answered;
      await onListening();
      if (!signal.aborted) await once(signal, 'abort');
      return ok(undefined);
    },
    runStep: modelRunStep(host),
    provision: () => Promise.resolve(ok(0)),
    copy: () => Promise.resolve(ok(undefined)),
    runScript: (target, run) => Promise.resolve(runScript(target, run)),
    pinHostKeys: (entries) => {
      for (const { uuid } of entries) host.pinned.add(uuid);
      return Promise.resolve(ok(undefined));
    },
    disconnect: () => Promise.resolve(),
    requireTools: () => ok(undefined),
    readScript: (script) => Promise.resolve(script),
    loginKey: () => Promise.resolve(ok('ssh-ed25519 login')),
    controlKey: (name) => Promise.resolve(ok({ privateKey: `private ${name}\n`, publicKey: `ssh-ed25519 ${name}` })),
  };
}

const mountOf = ([serial = '', ...path]: readonly string[]): readonly [string, string] => [
  path.join(' '),
  `disk ${serial}`,
];

type ModelRun = Pick<ScriptRequest, 'script' | 'stdin'> & Partial<Pick<ScriptRequest, 'arguments'>>;

/** Simulates a setup that succeeds except on damaged disks. Its inputs are stored as comments after the marker. */
function ran(host: ModelHost, uuid: Uuid, { script, arguments: words = [], stdin = '' }: ModelRun): ScriptResult {
  if (script === 'saved-shares' && words[0] !== 'check') host.vms.get(uuid).hasUnmountedShares = words[0] === 'unmount';
  if (script !== 'set-up') return { exitStatus: 0, stdout: resized(host, uuid, { script, words }), stderr: '' };
  const lines = stdin.split('\n').map((line) => line.split(' '));
  const all = (word: string) => lines.filter(([first]) => first === word).map(([, ...rest]) => rest);
  if (all('share').length > 0) host.vms.get(uuid).hasUnmountedShares = false;
  const damaged = all('disk').filter(([serial = '']) => host.damaged.has(serial));
  const done = all('stage').map(([stage = '', digest = '']) => ({
    ...{ stage, digest },
    state: stage === 'disks' && damaged.length > 0 ? 'limited' : 'ok',
  }));
  const received = lines.filter(([word = '']) => ['accept', 'private', 'peer', 'host'].includes(word));
  const before = (host.guests.get(uuid) ?? []).filter((line) => line.startsWith('# '));
  const kept = before.filter((line) => !done.some(({ stage }) => line.startsWith(`# ${stage} `)));
  host.guests.set(uuid, [
    'paddock-marker 1',
    ...[`uuid ${all('uuid').join('')}`, `spec-hash ${all('spec-hash').join('')}`],
    ...all('keep').map((words) => `stage ${words.join(' ')} ok`),
    ...done.map(({ stage, digest, state }) => `stage ${stage} ${digest} ${state}`),
    ...kept.filter((line) => !line.startsWith('# mounted ') || all('disk').length === 0),
    ...all('disk')
      .filter(([serial = '']) => !host.damaged.has(serial))
      .map(([serial = '', , , ...path]) => `# mounted ${serial} ${path.join(' ')}`),
    ...all('share').map(([tag = '', , ...path]) => `# shares ${tag} ${path.join(' ')}`),
    ...received.map((words) => `# ${words[0] === 'host' ? 'names' : 'control'} ${words.join(' ')}`),
    ...lines.filter(([word]) => /-addresses$|^plain-peers$/u.test(word)).map((words) => `# system ${words.join(' ')}`),
    'end',
  ]);
  const found = damaged.map(
    ([serial = '']) =>
      `remedy ${serial} e2fsck\ndamaged ${serial} ${modelProof}\nwarning disks /${serial}: it is damaged\n`,
  );
  const mounted = all('disk').flatMap(([serial = '']) => (host.damaged.has(serial) ? [] : [`mounted ${serial}\n`]));
  const stdout = [
    ...(all('key').length > 0 && !host.refusesKeys ? ['rekeyed\n'] : []),
    ...found,
    ...mounted,
    ...done.map(({ stage, digest, state }) => `done ${stage} ${state} ${digest}\n`),
  ].join('');
  return { exitStatus: 0, stdout, stderr: '' };
}

const modelProof = 'ext4-4-0123456789abcdef';

/** Memory reserved by the guest kernel. */
const reservedBytes = 32 * 2 ** 20;

function resized(
  host: ModelHost,
  uuid: Uuid,
  run: { readonly script: string; readonly words: readonly string[] },
): string {
  const { cpus = 1, memoryBytes = 0 } = host.vms.get(uuid) ?? {};
  const countedBytes = Math.min(memoryBytes, host.guestLimits.memoryBytes) - reservedBytes;
  switch (run.script) {
    case 'online-cpus':
      return `cpus ${Math.min(cpus, host.guestLimits.cpus)}\n`;
    case 'online-memory':
      return `memory-kib ${countedBytes / 1024}\n`;
    case 'report':
      return `memory-kib ${countedBytes / 1024}\navailable-kib ${(countedBytes - host.usedMemoryBytes) / 1024}\n`;
    case 'reset-disk':
      return host.damaged.delete(run.words[0] ?? '') ? 'reset ext4\n' : 'kept it mounts by now\n';
    case 'grow-disks':
      return run.words
        .map((word) => word.split('='))
        .map(([serial = '', size = '']) => [serial, size === 'raw' ? size : `grown ${size}`])
        .map(([serial = '', result]) => `${serial} ${host.growthBlocker.get(serial) ?? result}\n`)
        .join('');
    default:
      return '';
  }
}
