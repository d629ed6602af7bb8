// The labels in the report of `paddock changes`.
import type { NodeChanges, ReportedChange, Section } from '../../changes/report.ts';
import type { FailedUnit } from '../../guest/failed-units.ts';
import type { LabelSet } from './label-set.ts';

const shownIn = 'the report of changes';

const results: LabelSet<NodeChanges['status'] | NonNullable<NodeChanges['event']>> = {
  title: 'result of a comparison',
  shownIn,
  labels: {
    changed: 'The guest differs from its record.',
    unchanged: 'The guest differs from its record only in noise.',
    unknown: 'A section could not be read, or only one side of the comparison has the node.',
    rebooted: 'The guest has booted since its record, so no service counts as restarted.',
    recreated: 'The node was recreated since its record, so its new host keys count as noise.',
    absent: 'Only the earlier record has the node.',
  },
};

const sections: LabelSet<Section> = {
  title: 'section of a comparison',
  shownIn,
  labels: {
    packages: 'The packages of dpkg or rpm, with their versions.',
    services: 'The services, sockets, timers and path units of systemd, and any unit that has failed.',
    ports: 'The TCP and UDP ports on which the guest listens.',
    accounts: 'The local users and groups.',
    mounts: 'The mounted file systems except shares, and the swap areas.',
    kernel: 'The sysctl settings, the release and the command line of the running kernel.',
    firewall: 'The active rules of nftables and iptables.',
    files: 'The files of the root and data disks.',
  },
};

const kinds: LabelSet<ReportedChange['kind'] | FailedUnit['state']> = {
  title: 'kind of change',
  shownIn: `${shownIn}, and the JSON key failedUnits`,
  labels: {
    added: 'The earlier record lacks the item.',
    removed: 'The item no longer exists.',
    modified: 'The item differs from its record.',
    failed: 'A unit has failed or has an invalid setting, or a package is only partly installed.',
    restarting: 'The service is waiting for an automatic restart, or had one within the last minute.',
  },
};

export const changeLabels: readonly LabelSet[] = [results, sections, kinds];
