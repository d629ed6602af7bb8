// The report of `doctor --boot`. Field names are public JSON keys.
import { mapStrings } from '../base/text.ts';
import type { DoctorReport } from './reports.ts';

export interface BootReport {
  readonly passed: boolean;
  readonly version: string;
  readonly host: { readonly platform: string; readonly kernel: string; readonly arch: string; readonly node: string };
  readonly doctor: DoctorReport;
  /** `digest` is null if the image could not be obtained. */
  readonly image: { readonly name: string; readonly digest: string | null };
  /** Null if no guest answered. */
  readonly guest: GuestFacts | null;
  readonly steps: readonly BootStep[];
  /** The end of a guest's console log, if the boot failed. */
  readonly console: readonly string[];
}

export interface GuestFacts {
  readonly system: string;
  readonly kernel: string;
  /** The systemd units that have failed in any of the guests. */
  readonly failedUnits: readonly string[];
  readonly selinux: 'enforcing' | 'permissive' | 'disabled';
  readonly denials: readonly string[];
}

export interface BootStep {
  readonly name: string;
  /** `skipped`: an earlier step failed, the command was interrupted, or this host lacks an optional feature. */
  readonly status: 'passed' | 'failed' | 'skipped';
  readonly durationMs: number;
  readonly detail: string;
  readonly problems: readonly { readonly reason: string; readonly message: string; readonly output: string }[];
  readonly warnings: readonly string[];
}

/** Prints the lines that `parseGuestFacts` reads. Run it as root. */
export const guestFactsScript = `(. /etc/os-release && echo "$PRETTY_NAME") 2>/dev/null || echo unknown
  uname -r
  echo failed $(systemctl --failed --plain --no-legend 2>/dev/null | cut -d ' ' -f 1)
  cat /sys/fs/selinux/enforce 2>/dev/null || exit 0
  echo
  { cat /var/log/audit/audit.log; dmesg; journalctl -q -o cat _TRANSPORT=audit; } 2>/dev/null |
    sed -n 's/ pid=[0-9]*//; s/ ino=[0-9]*//; s/.*avc: *denied *//p' | sort -u | head -n 50`;

/** Keeps the failed units and the denials of `earlier`. */
export function parseGuestFacts(output: string, earlier: GuestFacts | null): GuestFacts {
  const [system = '', kernel = '', failed = '', enforce, ...denials] = output.split('\n');
  const mode = enforce === '1' ? 'enforcing' : 'permissive';
  return {
    system,
    kernel,
    failedUnits: [...new Set([...(earlier?.failedUnits ?? []), ...failed.split(' ').slice(1)])],
    selinux: enforce === undefined ? 'disabled' : mode,
    denials: [...new Set([...(earlier?.denials ?? []), ...denials])],
  };
}

/**
 * Hides the logins in URLs, the mirror's URL, whose path may be a token, the home directory, which contains the user's
 * name, and the name of the temporary directory, which contains the machine ID. A directory that remains keeps its name,
 * because the user must purge it.
 */
export function redactReport(
  report: BootReport,
  { home, directoryName, mirror }: Readonly<Record<'home' | 'directoryName' | 'mirror', string>>,
): BootReport {
  const remains = report.steps.some(({ name, status }) => name === 'purge' && status === 'failed');
  const mirrorUrl = withoutLogins(mirror).replace(/\/+$/u, '');
  return mapStrings(report, (text) => {
    const redacted = withoutLogins(text)
      .replaceAll(`${home}/`, '~/')
      .replaceAll(directoryName, remains ? directoryName : 'doctor-trial');
    return mirrorUrl === '' ? redacted : redacted.replaceAll(mirrorUrl, 'PADDOCK_MIRROR');
  });
}

function withoutLogins(text: string): string {
  return text.replaceAll(/(?<=:\/\/)[^\s/]*@/gu, '');
}
