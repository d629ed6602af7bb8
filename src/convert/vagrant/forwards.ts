// Translates forwarded ports.
import { managementAddress } from '../../core/spec/spec.ts';
import { notNeeded, reportUntranslated } from './rules.ts';
import type { MachineContext } from './project.ts';

const firstUnprivilegedPort = 1024;

/** Returns `vm_ports`. `taken` collects the host ports of the machines that start. */
export function translateForwards({ machine, report }: MachineContext, taken: Set<string>): readonly string[] {
  return machine.networks.flatMap(({ type, options }) => {
    if (type !== 'forwarded_port' || options.flag('disabled')) return [];
    const [host, guest] = ['host', 'guest'].map((name) => Number.parseInt(options.text(name) ?? '', 10));
    const setting = `forwarded_port ${guest ?? ''}`;
    if (options.text('id') === 'ssh' && !host) {
      report.note('forward', setting, options.at, 'Paddock chooses the SSH port itself. Use paddock ssh or ssh-config');
      return [];
    }
    const address = options.text('host_ip');
    const guestAddress = options.text('guest_ip') ?? managementAddress;
    const protocol = options.text('protocol')?.toLowerCase() ?? 'tcp';
    const corrects = options.flag('auto_correct');
    const key = `${address ?? '127.0.0.1'}:${host ?? ''}/${protocol}`;
    const isTaken = machine.autostart && taken.has(key);
    if (machine.autostart) taken.add(key);
    if (isTaken) {
      const message = `another machine has host port ${host ?? ''}, so Paddock chooses one. paddock port shows it`;
      report[corrects ? 'note' : 'behavior']('forward', setting, options.at, message);
    }
    if (!isTaken && host && host < firstUnprivilegedPort) {
      const message = `only root may listen on host port ${host}, so up refuses an ordinary user. Choose a higher port in vm_ports`;
      report.behavior('forward', setting, options.at, message);
    }
    if (corrects && !isTaken) {
      const message =
        'the host port is fixed, and up fails if it is busy. To let Paddock choose one, write auto in its place';
      report.note('forward', 'auto_correct', options.at, message);
    }
    if (address === null && options.text('id') !== 'ssh') {
      const message = 'listens on 127.0.0.1 only. To accept other computers, start the entry with 0.0.0.0:';
      report.note('forward', 'forwarded_port', options.at, message);
    }
    const rules = [[/^(?:adapter|gateway_ports|name)$/u, 'note', notNeeded] as const];
    reportUntranslated(report, options, { kind: 'forward', prefix: 'forwarded_port ', rules });
    const parts = [
      ...(address === null || /^(?:127\.0\.0\.1|localhost)$/u.test(address) ? [] : [address.replace('*', '0.0.0.0')]),
      isTaken || !host ? 'auto' : host,
      ...(guestAddress === managementAddress ? [] : [guestAddress]),
      guest,
    ];
    return `${parts.join(':')}${protocol === 'tcp' ? '' : `/${protocol}`}`;
  });
}
