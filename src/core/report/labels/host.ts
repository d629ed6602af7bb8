// The labels of host checks and of the lab's network.
import type { Refusal } from '../../network/refusals.ts';
import { toolPurposes } from '../../spec/host-tools.ts';
import type { RuntimePolicy } from '../../spec/spec.ts';
import type { NetworkFault } from '../../state/network-faults.ts';
import type { VmFault } from '../../state/vm-faults.ts';
import type { BootStep, GuestFacts } from '../boot-check.ts';
import type { HostFinding, HostLinkStatus, NetworkReport, SetUpHostReport, SwitchStatus } from '../reports.ts';
import type { LabelSet } from './label-set.ts';

const checkStates: LabelSet<HostFinding['state']> = {
  title: 'doctor state',
  shownIn: 'the checks that doctor lists',
  labels: {
    ok: 'The host meets this requirement.',
    limited:
      'Labs can run, but an optional feature is unavailable or slow. If you need it, follow the advice below the check.',
    missing:
      'The host lacks something that labs need. Follow the advice below the check, or install missing tools with paddock setup.',
  },
};

const bootCheckStatuses: LabelSet<BootStep['status']> = {
  title: 'boot check status',
  shownIn: 'the steps that doctor --boot lists',
  labels: {
    passed: 'The feature worked in the temporary lab.',
    failed: 'The feature did not work. To report a bug, attach the output of paddock doctor --boot --json.',
    skipped:
      'The step did not run, because an earlier step failed, the command was interrupted, or the host lacks an optional feature.',
  },
};

const selinuxModes: LabelSet<GuestFacts['selinux']> = {
  title: 'SELinux mode',
  shownIn: 'the guest that doctor --boot describes',
  labels: {
    enforcing: 'SELinux blocks and logs what its policy denies. The report lists any denials.',
    permissive: 'SELinux only logs what its policy denies. The report lists any denials.',
    disabled: 'The guest does not use SELinux.',
  },
};

const setupStatuses: LabelSet<SetUpHostReport['status']> = {
  title: 'setup status',
  shownIn: 'the JSON key status of setup',
  labels: {
    nothing_missing: 'The host already has the tools.',
    planned: 'Tools are missing, and nothing was installed. To install them, run paddock setup without --dry-run.',
    installed: 'The missing tools have been installed. To check the host, run paddock doctor.',
  },
};

const purposes: LabelSet = {
  title: 'tool purpose',
  shownIn: 'the JSON key purpose of the tools that setup lists',
  labels: Object.fromEntries(
    Object.entries(toolPurposes).map(([purpose, { description }]) => [
      purpose,
      `The tool is needed for ${description}.`,
    ]),
  ),
};

const accelerators: LabelSet<RuntimePolicy['accel']> = {
  title: 'accelerator',
  shownIn: 'the accelerator line of plan and status',
  labels: {
    auto: 'Paddock uses KVM or HVF if it works, and software emulation otherwise.',
    kvm: "The guest uses Linux's hardware virtualization.",
    hvf: 'The guest uses the Hypervisor framework of macOS.',
    tcg: 'QEMU emulates the CPU in software, which is slow. To see why the host has no accelerator, run paddock doctor.',
  },
};

const transports: LabelSet<NetworkReport['transport']> = {
  title: 'network transport',
  shownIn: 'status and network status',
  labels: {
    switch: "The nodes are connected through Paddock's own switch, which supports faults and captures.",
    bridge: 'The nodes are connected to a bridge on the host, because the lab has vm_network: bridge.',
  },
};

const switchStates: LabelSet<SwitchStatus['state']> = {
  title: 'switch state',
  shownIn: 'the JSON key network.switch.state of status',
  labels: {
    running: 'The network switch is running.',
    not_running: 'The network switch is not running, so the nodes cannot reach each other. Run paddock start.',
    unresponsive: 'The network switch does not respond. Run paddock start.',
    outdated: 'Another build of Paddock started the network switch, which cannot be asked. Run paddock start.',
  },
};

const hostLinks: LabelSet<HostLinkStatus['link']> = {
  title: 'host link state',
  shownIn: 'network status, and the JSON key network.host.link of status',
  labels: {
    connected: "The host is on the lab's network.",
    ready: 'The tap device is set up, and will be connected when a node starts.',
    disconnected: 'The tap device has no link to the switch. Run paddock network connect.',
    missing: 'The tap device is not set up, as after a reboot of the host. Run paddock network connect.',
  },
};

const faults: LabelSet<NetworkFault['kind']> = {
  title: 'network fault',
  shownIn: 'the faults that status and network status list',
  labels: {
    partition:
      'The listed nodes are cut off from all other nodes, or from the nodes that --from named. To remove the fault, run paddock network heal.',
    delay: 'The frames that the node sends are delayed or dropped. To remove the fault, run paddock network heal.',
  },
};

const vmFaults: LabelSet<VmFault['kind']> = {
  title: 'fault of a VM',
  shownIn: 'the faults that status lists for a node',
  labels: {
    pause: 'The VM is frozen. To continue it, run paddock fault heal.',
    disk_stall: 'Reads and writes of the disk wait. To let them complete, run paddock fault heal.',
    disk_errors: 'Reads and writes of the disk fail with an I/O error. To remove the fault, run paddock fault heal.',
    disk_iops: 'The disk serves a limited number of requests per second. To remove the fault, run paddock fault heal.',
  },
};

const refusalProtocols: LabelSet<Refusal['protocol']> = {
  title: 'protocol of a refusal',
  shownIn: 'logs --source network',
  labels: {
    dns: 'The node looked up a name that its vm_internet list lacks.',
    tcp: 'The node tried to open a TCP connection. An entry with the name or address and the port allows it.',
    udp: 'The node sent a UDP datagram. Only an entry with the address allows it.',
    icmp: 'The node sent a ping. Only an entry with the address and without a port allows it.',
    ip: 'The node sent a packet of another IP protocol, which the gateway does not carry.',
  },
};

export const hostLabels: readonly LabelSet[] = [
  checkStates,
  bootCheckStatuses,
  selinuxModes,
  setupStatuses,
  purposes,
  accelerators,
  transports,
  switchStates,
  hostLinks,
  faults,
  vmFaults,
  refusalProtocols,
];
