// A node `meta` that watches the directory `src` beside its manifest. The benchmark also uses this module, so it must not
// import Vitest.
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { checkout } from '../checkout.ts';
import type { Lab } from '../open-lab.ts';
import { until } from '../until.ts';

/** Runs the copy of the host's Perl. */
export const guestPerl = '/tmp/tools/ld-linux-x86-64.so.2 --library-path /tmp/tools /tmp/tools/perl';
export const logEvents = `${guestPerl} /tmp/tools/log-events.pl`;

export function watchManifest(share: object = {}, vars: object = {}): string {
  const vm_shares = [{ host: 'src', guest: '/src', readonly: false, watch: true, cache: true, ...share }];
  const machine = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: '256MiB', vm_disk: '1GiB', vm_disks: [] };
  const hosts = { '10.10.10.10': { nodename: 'meta' } };
  return JSON.stringify({ all: { vars: { ...machine, vm_shares, ...vars }, hosts } });
}

/** Copies the host's Perl and log-events.pl into the running guest. */
export async function installTools(lab: Lab): Promise<void> {
  const tools = join(lab.folder, 'tools');
  mkdirSync(tools, { recursive: true });
  const libraries = execFileSync('ldd', ['/usr/bin/perl'], { encoding: 'utf8' }).match(/\/\S+/gu) ?? [];
  for (const file of ['/usr/bin/perl', ...libraries, join(checkout, 'test/lab/shares/log-events.pl')])
    copyFileSync(file, join(tools, basename(file)));
  await lab.check(['cp', '-r', tools, 'meta:/tmp/tools']);
}

interface GuestEvent {
  /** With one character for each byte. */
  readonly path: string;
  /** What the woken program has read. */
  readonly text: string;
}

function parseEvents(output: string): GuestEvent[] {
  const decode = (hex: string) => Buffer.from(hex, 'hex').toString('latin1');
  return [...output.matchAll(/^(\w+) (\w*)\n/gmu)].map(([, path, text]) => ({
    path: decode(path),
    text: decode(text),
  }));
}

/** Follows the events of these guest paths, which the guest's shell expands, until `stop`. */
export async function followEvents(lab: Lab, paths: string, mask = 2) {
  const command = lab.start(['exec', 'meta', '--', 'sh', '-c', `EVENTS=${mask} exec ${logEvents} ${paths}`], {
    timeoutMs: 3_600_000,
  });
  await until('the watches in the guest', () => command.stdout().includes('ready\n') || command.stderr() !== '');
  if (command.stderr() !== '') throw new Error(command.stderr());
  const parsed: GuestEvent[] = [];
  let parsedLength = 0;
  const events = () => {
    const unread = command.stdout().slice(parsedLength);
    parsedLength += unread.lastIndexOf('\n') + 1;
    parsed.push(...parseEvents(unread));
    return parsed;
  };
  return {
    command,
    events,
    /** Waits until the last event of the path has read this text. */
    expectText: (path: string, text: string, limitMs = 60_000) =>
      until(`${text} in ${path}`, () => events().findLast((each) => each.path === path)?.text === text, limitMs),
    async stop() {
      command.child.kill();
      await command.finished;
    },
  };
}

/** How far the guest's clock is ahead of the host's, less the shortest time that its output takes to arrive. */
export async function measureClockLeadMs(lab: Lab): Promise<number> {
  const program = `$| = 1; my $time = "\\0" x 16;
    for (1 .. 20) {
      syscall 96, $time, 0;
      my ($seconds, $microseconds) = unpack "q2", $time;
      print $seconds * 1000 + int($microseconds / 1000), "\\n";
      select undef, undef, undef, 0.03;
    }`;
  const command = lab.start(['exec', 'meta', '--', ...guestPerl.split(' '), '-e', program]);
  const leadsMs: number[] = [];
  command.child.stdout?.on('data', (chunk) => leadsMs.push(Number.parseInt(String(chunk), 10) - Date.now()));
  await command.finished;
  return Math.max(...leadsMs);
}
