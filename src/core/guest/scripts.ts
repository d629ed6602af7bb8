// Paddock's guest scripts, and the commands that run a script in a guest.
import { fastShell } from './shell.ts';

/** The functions that every stage of guest setup uses. */
const setupBase = ['write-file', 'set-up-report'] as const;

/** set-up-system.sh and the files of its parts. */
const systemScripts = [
  'set-up-system',
  'boot-seed',
  'boot-dad',
  'system-identity',
  'boot-root-shell',
  'system-root-shell',
  'boot-route',
  'boot-addresses',
  'system-addresses',
  'system-route',
] as const;

/** guest-dirs.sh and the files whose functions it calls, apart from write-file.sh. */
const guestDirsScripts = ['directories', 'share-binds', 'git-settings', 'guest-dirs'] as const;

/** The tasks of core/shares/upkeep.ts. */
const upkeepScripts = [...guestDirsScripts, 'share-placeholders', 'share-polling'] as const;

/** checkout-work.sh and the files of its parts. */
const workScripts = ['checkout-view', 'checkout-files', 'checkout-reflogs', 'checkout-work'] as const;

/**
 * The scripts that Paddock runs in a guest. They need a POSIX shell with `local`. Each is the concatenation of
 * these files from `qemu/guest`. All files but the last only define functions.
 */
export const guestScripts = {
  'await-cloud-init': ['wait', 'await-cloud-init'],
  'cloud-init-errors': ['set-up-cloud-init', 'cloud-init-errors'],
  report: ['report'],
  // Only functions, which core/guest/job.ts and stored-file.ts call.
  'run-command': ['run-command'],
  'run-command-terminal': ['run-command', 'run-command-terminal'],
  'session-defaults': ['session-defaults'],
  'login-environment': ['session-defaults', 'login-environment'],
  'run-shell': ['run-shell'],
  'store-file': ['store-file'],
  'signal-command': ['signal-command'],
  // Only functions, which core/shares/upkeep.ts and the watcher call.
  'share-upkeep': ['write-file', ...upkeepScripts],
  'watcher-functions': ['write-file', 'clock', ...upkeepScripts, 'unwatched'],
  checkout: ['write-file', ...guestDirsScripts, 'checkout-sync', 'checkout'],
  'checkout-serve': ['checkout-require', 'checkout-serve'],
  'checkout-serve-work': [...workScripts, 'checkout-require', 'checkout-serve-work'],
  'checkout-last-survey': ['checkout-end-programs', ...workScripts, 'checkout-leftovers', 'checkout-survey'],
  'checkout-survey': [...workScripts, 'checkout-leftovers', 'checkout-survey'],
  'find-lockout': ['find-lockout'],
  'find-writer': ['find-writer'],
  'settle-shares': ['settle-shares'],
  // Only functions. The caller appends a call.
  'failed-units': ['failed-units'],
  survey: ['failed-units', 'survey'],
  'online-cpus': ['wait', 'online-cpus'],
  'online-memory': ['wait', 'online-memory'],
  'grow-disks': ['wait', 'grow-disks'],
  'step-clock': ['clock', 'step-clock'],
  reseed: ['entropy', 'reseed'],
  'inotify-usage': ['inotify-usage'],
  'install-packages': ['install-packages'],
  'shut-down': ['shut-down'],
  'saved-shares': ['wait', ...setupBase, 'set-up-look', 'share-guards', 'saved-shares'],
  'set-up': [
    'wait',
    ...setupBase,
    'clock',
    'entropy',
    ...systemScripts,
    'set-up-names',
    'boot-nics',
    'set-up-nics',
    'set-up-accounts',
    'set-up-low-uid',
    'set-up-control',
    'set-up-keys',
    'set-up-seals',
    'set-up-disown-checkouts',
    'set-up-disown',
    'set-up-look',
    'set-up-options',
    'set-up-mount',
    'set-up-detached',
    'set-up-check',
    'set-up-disks',
    'share-guards',
    ...upkeepScripts,
    'set-up-links',
    'set-up-binds',
    'set-up-shares',
    'set-up-cloud-init',
    'set-up-user-data',
    'set-up',
  ],
  // Only functions, for the boot hook.
  disown: [
    ...setupBase,
    'set-up-accounts',
    'set-up-control',
    'set-up-seals',
    'set-up-links',
    'set-up-login-ids',
    'set-up-disown-checkouts',
    'set-up-disown',
  ],
  'head-start': ['head-start'],
  'old-releases': [...setupBase, 'old-releases'],
  nics: ['wait', ...setupBase, 'boot-nics', 'set-up-nics'],
  system: ['wait', ...setupBase, ...systemScripts],
  'reset-disk': ['wait', ...setupBase, 'set-up-look', 'set-up-mount', 'set-up-check', 'set-up-disks', 'reset-disk'],
  'copy-step-file': ['copy-stage', 'copy-replace', 'copy-owner', 'copy-step-file'],
  'copy-step-directory': ['copy-stage', 'copy-commit', 'copy-unpack', 'copy-owner', 'copy-step-directory'],
  'copy-upload-files': ['copy-stage', 'copy-replace', 'copy-commit', 'copy-upload-files'],
  'copy-upload-directory': ['copy-stage', 'copy-commit', 'copy-unpack', 'copy-upload-directory'],
} as const satisfies { readonly [script: string]: readonly string[] };

export type GuestScript = keyof typeof guestScripts;

/** Lets the guest verify that a script arrived intact before running it. */
interface ScriptHeader {
  /** The timeout for the script. Waiting for a previous script has a separate timeout of the same length. */
  readonly limitSeconds: number;
  readonly scriptBytes: number;
  /** The hash of the script and its input, in lower-case hex. */
  readonly sha256: string;
}

/** Appended to every script, so that the shell does not execute the input that follows in the same file. */
export const scriptEnd = '\nexit\n';

/** The guest command that runs a script from stdin as root. `runner` is the text of run-script.sh. */
export function scriptCommand(runner: string, args: readonly string[]): readonly string[] {
  return ['sudo', '-n', ...fastShell(compactScript(runner), args)];
}

/** The first line of input for run-script.sh. */
export function scriptHeader({ limitSeconds, scriptBytes, sha256 }: ScriptHeader): string {
  return `${limitSeconds} ${scriptBytes} ${sha256}\n`;
}

export interface ProvisionCommand {
  readonly sudo: boolean;
  readonly timeoutSeconds: number;
}

/**
 * The guest command that runs a user's script from stdin. `runner` is the text of run-provision.sh. With `sudo`, the
 * runner itself is root, because it must be able to kill the script.
 */
export function provisionCommand(
  runner: string,
  { sudo, timeoutSeconds, scriptBytes }: ProvisionCommand & { readonly scriptBytes: number },
): readonly string[] {
  const args = ['sh', '-c', compactScript(runner), 'paddock', String(timeoutSeconds), String(scriptBytes)];
  return sudo ? ['sudo', '-n', ...args] : args;
}

/**
 * Keeps commands short, because small SSH servers accept only a few thousand characters. Removes comments, indentation
 * and empty lines, so the script must not have them in its strings.
 */
export function compactScript(script: string): string {
  return script.replaceAll(/^ *(?:(?:#.*)?\n)?/gmu, '');
}
