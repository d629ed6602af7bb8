// The operations that inject network faults, capture traffic and connect the host to a lab.
import {
  clientChange,
  defineOperation,
  flag,
  labChange,
  list,
  parsed,
  Problem,
  query,
  required,
  text,
  types,
} from '../define.ts';
import { changeAsRoot, file, image, namedNodes, nodeOrGroup, nodes, optionalNode, user } from '../fields.ts';

const network = text('name', 'Only this network: inventory, or a name from vm_nics (default: all networks)', {
  doc: '`inventory`, or a network of `vm_nics`. The default is all networks.',
});

const time = parsed(text('time', 'Delay, such as 100ms or 1.5s', { library: types.amount }), null, (given) => {
  const [, amount, unit] = /^(\d+(?:\.\d+)?)(ms|s)$/u.exec(given === '0' ? '0ms' : given) ?? [];
  if (amount === undefined) return new Problem(`delay ${given}: expected a time with a unit, such as 100ms or 1.5s`);
  // An exponent converts seconds exactly, which multiplication does not.
  return Number(unit === 's' ? `${amount}e3` : amount);
});

const loss = text('percent', 'Share of packets to drop, such as 5%', {
  long: 'loss',
  library: types.amount,
  doc: 'The percentage of packets to drop.',
});

const withoutLab = { ...clientChange, lab: 'optional' } as const;
const faultChange = { ...labChange, lab: 'optional' } as const;

export function isStdout(file: string | null): file is '-' | '/dev/stdout' {
  return file === '-' || file === '/dev/stdout';
}

export const networkSpecs = {
  'network status': defineOperation(query, {
    lab: 'optional',
    manifest: 'definitions',
    summary: "Show the lab's networks, its switch or bridge, and active faults",
    options: { file, image, user },
    examples: ['paddock network status', 'paddock network status --json'],
  }),
  'network connect': defineOperation(clientChange, {
    summary: "Put the host on the lab's network, at address .1",
    ...changeAsRoot(
      'network connect',
      'Needs Linux. The nodes keep running. Run it again after rebooting the host.',
      {},
    ),
  }),
  'network disconnect': defineOperation(withoutLab, {
    summary: "Take the host off the lab's network",
    ...changeAsRoot('network disconnect', 'Also works after purge.', {}),
  }),
  'network install': defineOperation(withoutLab, {
    manifest: 'definitions',
    summary: 'Create the bridge and tap devices for vm_network: bridge',
    ...changeAsRoot('network install', 'Run it again after adding nodes or rebooting the host.', { file, image }),
  }),
  'network uninstall': defineOperation(withoutLab, {
    summary: "Delete the lab's bridge and tap devices",
    ...changeAsRoot('network uninstall', 'The nodes must be stopped.', {}),
  }),
  'network partition': defineOperation(faultChange, {
    summary: 'Cut nodes off from the rest of the lab, or from some nodes',
    details:
      'The named nodes still reach each other, unless their links are down or --from names them too. SSH from the host keeps working.',
    arguments: { nodes: namedNodes },
    options: {
      from: list('nodes...', 'Cut them off only from these nodes or groups'),
      oneWay: flag('With --from, drop only the packets that the named nodes send'),
      network,
      linkDown: flag("Also take the carrier of the nodes' NICs down"),
    },
    rules: [
      ({ oneWay, from }) =>
        oneWay && from.length === 0 && '--one-way needs --from; for every other node, use --from all',
      ({ linkDown, from }) =>
        linkDown && from.length > 0 && '--link-down disconnects every peer; omit either it or --from',
    ],
    examples: [
      'paddock network partition node-1 node-2',
      'paddock network partition node-1 --from meta --one-way',
      'paddock network partition node-1 --network dmz --link-down',
    ],
  }),
  'network delay': defineOperation(faultChange, {
    summary: 'Delay or drop the packets that a node sends',
    details: "Replaces the node's previous delay and loss. SSH from the host is not affected.",
    arguments: { node: nodeOrGroup, delayMs: required(time) },
    options: {
      lossPercent: parsed(loss, 0, (given) =>
        /^(?:0|\d+(?:\.\d+)?%)$/u.test(given)
          ? Number.parseFloat(given)
          : new Problem(`--loss ${given}: expected a percentage, such as 5%`),
      ),
      network,
    },
    examples: ['paddock network delay node-1 100ms', 'paddock network delay node-1 0ms --loss 5%'],
  }),
  'network heal': defineOperation(faultChange, {
    summary: 'Remove partitions, delays and packet loss',
    arguments: { nodes },
    options: { network },
    examples: ['paddock network heal', 'paddock network heal node-1'],
  }),
  // It changes no state or disk, but takes the lock once if it must replace the lab's switch.
  'network capture': defineOperation(query, {
    summary: "Record the lab's traffic as a pcap file",
    details: 'Runs until you press Ctrl-C. If the reader is too slow, frames are left out and counted.',
    arguments: { node: optionalNode('Only the frames that this node sends and receives') },
    options: { write: text('file', 'File to write or replace, or - for stdout (required)', { short: 'w' }), network },
    rules: [
      ({ write }) => write === null && '-w is required: name the file to write, or - for stdout',
      ({ write }, { printsToTerminal }) =>
        isStdout(write) &&
        printsToTerminal === true &&
        `-w ${write}: stdout is a terminal. Pipe it to a program such as wireshark -k -i -, or name a file`,
      ({ write }, { format }) =>
        isStdout(write) && format !== undefined && `-w ${write} cannot be used with --${format}`,
    ],
    examples: ['paddock network capture -w lab.pcap', 'paddock network capture node-1 --network dmz -w -'],
  }),
};
