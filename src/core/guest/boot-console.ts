// Reads from a guest's console how far its current boot has come, and whether that boot has reached a dead end.

const bootStages = ['firmware', 'boot loader', 'kernel', 'services', 'cloud-init'] as const;

export type BootStage = (typeof bootStages)[number];

/** A state that no guest leaves by itself. */
export type DeadEnd =
  | 'uefi_shell'
  | 'no_bootable_device'
  | 'grub_prompt'
  | 'kernel_panic'
  | 'initramfs_shell'
  | 'emergency_mode';

export interface BootProgress {
  /** Null until the console shows a known line. */
  readonly stage: BootStage | null;
  /** The boot is over as far as the console can tell. */
  readonly hasLoginPrompt: boolean;
  /** The console shows neither a boot nor a shutdown in progress. A guest that continues from memory shows no prompt. */
  readonly isUp: boolean;
  /** A boot loader or the EFI stub was the last to write. A quiet kernel, or one with another console, may be running. */
  readonly isAtHandover: boolean;
  /** The last line that shows progress. Log messages of a running system do not count. */
  readonly activity: string | null;
  /** `lines` show the state and its likely cause. */
  readonly deadEnd: { readonly kind: DeadEnd; readonly lines: readonly string[] } | null;
  /** The end of the current boot's output, as plain text. */
  readonly lastLines: readonly string[];
}

/** The backend adds this line to the console's log before each launch but the first. */
export const relaunchLine = '(the VM was started again)';

/** Linux prints this line last, and only if it is not going to reboot by itself. The group is the reason. */
export const finalPanicLine = /---\[ end Kernel panic - not syncing: (.*?)(?: \]---)?$/u;

interface Pattern {
  /** A string matches only the whole line. */
  readonly line: RegExp | string;
  /** The boot has reached at least this stage. */
  readonly stage?: BootStage;
  /**
   * - `begins`: the line appears only in its stage, so after a later stage it means a new attempt to boot.
   * - `resets`: all earlier output belongs to another boot.
   * - `leaves`: the guest is no longer at a dead end.
   * - `completes`: the guest offers a login.
   * - `stops`: the guest is shutting down.
   * - `explains`: the line is quoted with a dead end that follows it.
   * - `panics`: like `explains`. The guest may reboot, so only a series of panics is a dead end.
   */
  readonly meaning?: DeadEnd | 'begins' | 'resets' | 'leaves' | 'completes' | 'stops' | 'explains' | 'panics';
}

/** The first matching row decides, so specific rows precede general ones. */
const patterns: readonly Pattern[] = [
  { line: relaunchLine, meaning: 'resets' },
  { line: /\breboot: (?:Restarting system|machine restart)/u, meaning: 'resets' },

  { line: /^(?:Shell|FS\d+:\\)>$/u, stage: 'firmware', meaning: 'uefi_shell' },
  { line: /^No bootable device|^BdsDxe: No bootable option/u, stage: 'firmware', meaning: 'no_bootable_device' },
  { line: /^(?:Missing operating system|Operating System not found)/u, meaning: 'no_bootable_device' },
  // Under BIOS, a GRUB that writes to both the screen and the serial port repeats its characters.
  { line: /^(?:grub rescue>|g[grub> ]*b[grub> ]*>)$/u, stage: 'boot loader', meaning: 'grub_prompt' },
  { line: finalPanicLine, stage: 'kernel', meaning: 'kernel_panic' },
  // Kernel messages can follow the prompt on its line.
  { line: /^\(initramfs\)(?: \[.*)?$|can't access tty; job control/u, stage: 'kernel', meaning: 'initramfs_shell' },
  { line: /Entering emergency mode\. Exit the shell/u, stage: 'services', meaning: 'initramfs_shell' },
  { line: /You are in (?:emergency|rescue) mode/u, stage: 'services', meaning: 'emergency_mode' },

  // A user or a script has typed a command at a prompt.
  { line: /^(?:Shell>|FS\d+:\\>|grub>|grub rescue>|\(initramfs\)) \S/u, meaning: 'leaves' },
  { line: /^Reloading system manager|^Starting default\.target|Switching root/u, stage: 'services', meaning: 'leaves' },
  { line: /^\S+ login:|^Please press Enter to activate/u, stage: 'services', meaning: 'completes' },
  { line: /Stopped target .*Multi-User|^The system is going down/u, stage: 'services', meaning: 'stops' },

  { line: /^BdsDxe: failed to|^Boot failed: not a|^Failed to open \\EFI|^error: /u, meaning: 'explains' },
  { line: /^ALERT! |^Gave up waiting|^Warning: .* does not exist|^mini: no disk/u, meaning: 'explains' },
  { line: /\bVFS: Cannot open root/u, stage: 'kernel', meaning: 'explains' },
  { line: /Kernel panic - not syncing/u, stage: 'kernel', meaning: 'panics' },
  { line: /^\[(?: TIME |DEPEND|FAILED)\]/u, stage: 'services', meaning: 'explains' },

  { line: /^BdsDxe: starting (?!.* from Fv\()/u, stage: 'boot loader', meaning: 'begins' },
  { line: /^SeaBIOS \(version|^BdsDxe: |^UEFI firmware \(version/u, stage: 'firmware', meaning: 'begins' },
  { line: /^(?:GNU |Welcome to )?GRUB\b|^(?:SYS|EXT)LINUX \d|^Booting [`']/u, stage: 'boot loader', meaning: 'begins' },
  { line: /^(?:\[[ \d.]+\] )?Linux version \d/u, stage: 'kernel', meaning: 'begins' },
  { line: /\bcloud-init\[\d+\]: |^Cloud-init v\. /u, stage: 'cloud-init' },
  { line: /^\[ {2}OK {2}\]|\bsystemd\[1\]: |^Welcome to /u, stage: 'services' },
  { line: /^\[ *\d+\.\d+\] |^EFI stub: |^Loading, please wait/u, stage: 'kernel' },
];

const firewallLogLine = /IN=\S* OUT=/u;

/** Some images reboot after a panic to try another kernel, or one with an initramfs. */
const loopingPanics = 3;
const maxQuotedLines = 8;
/** The number of lines that are quoted with a dead end that no line explains. */
const contextLines = 4;
const maxLineLength = 200;

/** `log` is the end of the console's log, which can span several boots. */
export function readBootProgress(log: string): BootProgress {
  let boot = new Boot();
  let panics: string[] = [];
  for (const line of consoleLines(log)) {
    const pattern = patterns.find((each) =>
      typeof each.line === 'string' ? each.line === line : each.line.test(line),
    );
    if (pattern !== undefined && boot.isEndedBy(pattern)) boot = new Boot();
    const shortened = line.slice(0, maxLineLength);
    if (pattern?.meaning !== 'resets') boot.add(shortened, pattern);
    if (pattern?.meaning === 'panics') panics.push(shortened);
    if (line === relaunchLine || pattern?.meaning === 'completes') panics = [];
  }
  const { stage, hasLoginPrompt, activity, lines } = boot;
  const isLooping = panics.length >= loopingPanics;
  const deadEnd = isLooping ? { kind: 'kernel_panic' as const, lines: panics.slice(-loopingPanics) } : boot.deadEnd;
  const isUp = !boot.isInTransition && deadEnd === null;
  const isAtHandover = stage === 'boot loader' || activity?.startsWith('EFI stub: ') === true;
  return { stage, hasLoginPrompt, isUp, isAtHandover, activity, deadEnd, lastLines: lines.slice(-maxQuotedLines) };
}

class Boot {
  stage: BootStage | null = null;
  hasLoginPrompt = false;
  isInTransition = false;
  activity: string | null = null;
  deadEnd: BootProgress['deadEnd'] = null;
  readonly lines: string[] = [];
  readonly #causes = new Set<string>();

  /** The firmware also regains control when a boot loader fails, and that loader's errors are still of interest. */
  isEndedBy({ stage, meaning }: Pattern): boolean {
    if (meaning === 'resets') return true;
    return meaning === 'begins' && rank(stage) <= rank(this.stage) && rank(this.stage) >= rank('kernel');
  }

  add(line: string, pattern: Pattern | undefined): void {
    this.lines.push(line);
    if (pattern === undefined) return;
    const { stage = this.stage, meaning } = pattern;
    const isLogMessage = stage === 'kernel' && (this.hasLoginPrompt || firewallLogLine.test(line));
    if (!isLogMessage) this.activity = line;
    const isStartingServices = stage !== 'kernel' && !this.hasLoginPrompt && !line.includes('systemd[1]');
    if (meaning === 'begins' || meaning === 'stops' || isStartingServices) this.isInTransition = true;
    if (rank(stage) > rank(this.stage) || (meaning === 'begins' && stage !== this.stage)) {
      this.stage = stage;
      // The early stages of cloud-init also run in emergency mode.
      if (stage !== 'cloud-init') this.deadEnd = null;
    }
    switch (meaning) {
      case undefined:
      case 'begins':
      case 'resets':
      case 'stops':
        return;
      case 'leaves':
        this.deadEnd = null;
        return;
      case 'completes':
        this.deadEnd = null;
        this.hasLoginPrompt = true;
        this.isInTransition = false;
        return;
      case 'explains':
      case 'panics':
        this.#causes.add(line);
        return;
      default:
        if (this.deadEnd?.kind !== meaning) this.deadEnd = { kind: meaning, lines: this.#quote(line) };
    }
  }

  /** Later errors usually follow from the first. */
  #quote(line: string): readonly string[] {
    const causes = [...this.#causes].slice(0, maxQuotedLines - 1);
    return causes.length === 0 ? this.lines.slice(-contextLines) : [...causes, line];
  }
}

function rank(stage: BootStage | null | undefined): number {
  return bootStages.findIndex((each) => each === stage);
}

/** A terminal would start another line here: a reset, a move to a row, or a cleared screen. */
const lineBreaks = /[\r\n]|\u{1b}c|\u{1b}\[[\d;]*[HJf]/u;
const escapeSequences = /\u{1b}(?:\[[0-?]*[ -/]*[@-~]|[\]P][^\u{7}\u{1b}]*(?:\u{7}|\u{1b}\\)?|[ -/]*[0-~])/gu;

/** Returns the lines that are not empty, without escape sequences and control characters. */
export function consoleLines(log: string): readonly string[] {
  return log
    .split(lineBreaks)
    .map((line) =>
      line
        .replaceAll(escapeSequences, '')
        .replaceAll('\t', ' ')
        .replaceAll(/\p{Cc}/gu, '')
        .trim(),
    )
    .filter((line) => line !== '');
}
