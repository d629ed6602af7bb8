// Keeps the remote command of each of Paddock's own sessions short enough for macOS. To add a case, add a call to `cases`.
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ok } from '../../../../src/core/errors/result.ts';
import { launchOfJob, scriptsOfJob, signalCommand } from '../../../../src/core/guest/job.ts';
import { compactScript } from '../../../../src/core/guest/scripts.ts';
import { remoteCommand, userCommand } from '../../../../src/core/guest/ssh.ts';
import { writeProbeCommand } from '../../../../src/core/guest/unwritable.ts';
import { enterWorkdir } from '../../../../src/core/guest/workdir.ts';
import { findFailedUnits } from '../../../../src/engine/inspect/failed-units.ts';
import { createGuest } from '../../../../src/host/ssh/guest.ts';
import { createClock } from '../../../../src/host/system/clock-ids.ts';
import { createProcesses } from '../../../../src/host/system/linux.ts';
import { internalCommandLimit } from '../../../fakes/command-limit.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { runningLab } from '../../../unit/cli/snapshot-lab.ts';
import { readScripts } from '../../guest-scripts/guest-root.ts';
import { fixtureTarget as target, shippedScripts } from '../../guest-scripts/script-fixture.ts';

const root = temporaryDirectory('paddock-length-');
/** Paths are the user's, so each case leaves room for long ones. */
const longName = 'n'.repeat(100);
const longPath = `/${longName}/${longName}`;
const [directory, file] = [join(root, longName), join(root, longName, longName)];
mkdirSync(directory);
writeFileSync(file, '');

const { signal } = new AbortController();
const onOutput = () => Promise.resolve();
/** A guest that runs from memory gets its first login without a probe of its port. */
const wait = { timeoutMs: 200, runsFromMemory: true, signal };
const script = { script: 'set-up', arguments: [], timeoutMs: 1_000, signal };
const login = { term: longName, colorTerm: 'truecolor', gitConfig: longPath, gitConfigDigest: '0'.repeat(12) };
const enterDirectory = enterWorkdir({ host: '/h', guest: longPath, tag: 'paddock-share-0' }, `/h${longPath}`);
const loginTarget = { ...target, login, enterDirectory };
const copy = (direction, sources, destination) => (guest) =>
  guest.copy(target, { direction, sources, destination, recursive: true, preserve: true, progress: 'never', signal });
const capture = (command) => (guest) => guest.capture(target, { command, isInternal: true, signal, onOutput });
const asRoot = (name) => ['sudo', '-n', 'sh', '-c', compactScript(readScripts(name)), 'sh'];
const step = (work) => (guest) => guest.runStep(target, { id: target.uuid, work, signal, onOutput });

/** Each name starts with the method of the `Guest` port. */
const cases = {
  awaitReady: (guest) => guest.awaitReady(target, wait),
  'awaitReady with a script': (guest) =>
    guest.awaitReady(target, wait, { ...script, input: () => Promise.resolve('') }),
  check: (guest) => guest.check(target, signal),
  tryNewLogin: (guest) => guest.tryNewLogin(target, signal),
  run: (guest) => guest.run(target, ['true'], { terminal: 'never', signal }),
  'capture of a user command': (guest) => guest.capture(target, { command: ['true'], signal, onOutput }),
  'run of a shell with defaults': (guest) => guest.run(loginTarget, [], { terminal: 'auto', signal }),
  'run with the login environment': (guest) => guest.run(loginTarget, ['true'], { terminal: 'never', signal }),
  'capture of a job': (guest) => guest.capture(loginTarget, { command: ['true'], isJob: true, signal, onOutput }),
  'capture of open shared files': capture(asRoot('find-writer')),
  'capture that settles shares': capture([...asRoot('settle-shares'), '1']),
  'capture of a write probe': capture(writeProbeCommand(Array(8).fill(longPath))),
  'capture of failed units': async (guest) =>
    findFailedUnits({ guest }, (await runningLab()).state().nodes.meta, signal),
  runScript: (guest) =>
    guest.runScript(target, { ...script, arguments: Array(32).fill(`${'s'.repeat(20)}=raw=${2 ** 44}`) }),
  provision: (guest) =>
    guest.provision(target, {
      script: Buffer.from(`#!${longPath}\n`),
      sudo: true,
      timeoutSeconds: 86_400,
      signal,
      onOutput,
    }),
  'runStep that starts': step({ sudo: true }),
  'runStep that follows': step('follow'),
  'runStep that cancels': step('cancel'),
  'copy of a file': copy('to_node', [file], longPath),
  'copy of a directory': copy('to_node', [directory], longPath),
  'copy from the node': copy('from_node', [longPath], directory),
  proxy: (guest) => guest.proxy(target, { port: 1, signal, onListening: onOutput, onProhibited: onOutput }),
};

/** These send no command, or only a constant of a few words. */
const exempt =
  'keepOldConnection queryOldConnection disconnect pinHostKeys requireTools readScript loginKey controlKey';

/** Every program ends at once with status 0, apart from scp, whose failure leads to further commands. */
function recordingGuest(isPooled) {
  const commands = [];
  const record = ({ executable, arguments: words }) => {
    // tar starts ssh through a shell, so its command line is quoted once more.
    const filter = executable === 'sh' && words.includes('-I') ? words[words.indexOf('-I') + 1] : undefined;
    if (filter !== undefined) commands.push(unquoteLastWord(filter));
    if (executable === 'ssh' && words.includes('--')) commands.push(words.at(-1));
    return executable === 'scp' ? 1 : 0;
  };
  const status = async (request) => ok(record(request));
  const run = async (request) => ok({ exitStatus: record(request), stdout: '', stderr: '' });
  const guest = createGuest({
    programs: { run, relay: status, attach: status },
    processes: createProcesses(),
    clock: createClock(),
    keysDirectory: root,
    scriptsDirectory: shippedScripts,
    terminal: { stdin: false, stdout: false },
    ...(isPooled && { socketPrefix: () => join(temporaryDirectory('paddock-'), 's') }),
  });
  return { guest, commands };
}

function unquoteLastWord(filter) {
  const words = filter.slice(filter.indexOf('| ') + 2).replace(/ >\/dev\/null$/u, '');
  return execFileSync('sh', ['-c', `for last in ${words}; do :; done; printf %s "$last"`], { encoding: 'utf8' });
}

test.each(Object.keys(cases))('%s stays below the limit', async (name) => {
  for (const isPooled of [false, true]) {
    const { guest, commands } = recordingGuest(isPooled);
    await cases[name](guest);
    expect(commands).not.toEqual([]);
    for (const command of commands)
      expect(Buffer.byteLength(command), command.slice(0, 200)).toBeLessThan(internalCommandLimit);
  }
});

test('so do a job on a terminal and its signals', async () => {
  const { guest } = recordingGuest(false);
  const options = {
    command: ['true'],
    token: '0'.repeat(12),
    terminal: { rows: 100, columns: 300 },
    joinsOutput: true,
    login,
  };
  const functions = await Promise.all(scriptsOfJob(options).map((name) => guest.readScript(name)));
  const job = userCommand({ enterDirectory, launch: launchOfJob(options, compactScript(functions.join(''))) }, [
    'true',
  ]);
  const resize = signalCommand(await guest.readScript('signal-command'), options.token, ['resize', '100', '300']);
  for (const text of [job, remoteCommand(resize)]) expect(Buffer.byteLength(text)).toBeLessThan(internalCommandLimit);
});

test('every method of the port has a case', () => {
  const covered = new Set([...Object.keys(cases).map((name) => name.split(' ')[0]), ...exempt.split(' ')]);
  expect([...covered].sort()).toEqual(Object.keys(recordingGuest(false).guest).sort());
});
