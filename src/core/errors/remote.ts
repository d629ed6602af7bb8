// Errors in reaching the server of a remote lab.
import { defineError, type CommandFormatter, type NextCommand } from './classes.ts';

/** `server` is null for this machine. */
interface LabOnOtherMachineFields {
  readonly lab: string;
  readonly server: string | null;
  readonly requested: string | null;
}

const machine = (server: string | null): string => server ?? 'this machine';

function otherMachineRemedy({ lab, server, requested }: LabOnOtherMachineFields, run: CommandFormatter): string {
  if (requested === null)
    return `Name another lab. If this lab has no nodes there, release its name with ${run(['forget', lab])}`;
  const remedy = 'Omit --remote and PADDOCK_REMOTE, or name another lab with --lab';
  return server === null
    ? remedy
    : `${remedy}. If both names lead to one server, run ${run(['attach', lab, '--remote', requested])}`;
}

export const remoteTexts = {
  /** `unusedLab` names a lab that has nothing on the server yet, so that the user can still choose another place. */
  remote_unreachable: defineError<{ server: string; detail: string; unusedLab?: string }>({
    class: 'runtime',
    message: (f, run) =>
      `cannot reach ${f.server}: ${f.detail}. ${
        f.unusedLab === undefined
          ? 'Its labs are in an unknown state, and may still be running. Check the connection with ssh, then try again'
          : `Try again, name another server with --remote, or return to this machine with ${run(['forget', f.unusedLab])}`
      }`,
    explanation: 'The server did not answer. Nothing was changed, and the state of its labs is unknown.',
    details: [
      'While a server is unreachable, no command falls back to a local lab, forgets the lab or creates another.',
    ],
  }),
  remote_login_refused: defineError<{ server: string; detail: string }>({
    class: 'capability',
    message: (f) => `${f.server} refused the login: ${f.detail}. Check the user name, and add your key to the agent`,
    explanation: 'OpenSSH could not log in to the server. Paddock uses the same configuration and agent as ssh.',
  }),
  remote_host_key: defineError<{ server: string; hasChanged: boolean }>({
    class: 'integrity',
    message: (f) =>
      f.hasChanged
        ? `the host key of ${f.server} has changed, so this may be another machine. Verify the new key with its administrator before you replace it in known_hosts`
        : `the host key of ${f.server} is not trusted. Log in once with ssh and verify the key`,
    explanation: "OpenSSH did not accept the server's host key. Paddock sent nothing to that machine.",
  }),
  /** `found` is the version of Node.js, or null if there is none. */
  remote_node_unusable: defineError<{ server: string; found: string | null; detail: string }>({
    class: 'capability',
    message: (f) =>
      `${f.server} has ${f.found === null ? 'no Node.js on the PATH of SSH commands' : `Node.js ${f.found}`}, and ${f.detail}. Install Node.js 24 there, or link it to ~/.local/bin/node`,
    explanation:
      'The server needs Node.js, preferably 24, in ~/.local/bin or on the PATH that SSH commands get. A packaged Paddock sends its own to a server of the same platform.',
    details: [
      'Versions before 20.19 and from 21.0 to 22.2 are refused.',
      'An SSH command often does not see the Node.js of a version manager. On the server, run: mkdir -p ~/.local/bin && ln -s "$(command -v node)" ~/.local/bin/node',
    ],
  }),
  remote_start_failed: defineError<{ server: string; detail: string }>({
    class: 'runtime',
    message: (f) =>
      `cannot start Paddock on ${f.server}: ${f.detail}. The account needs sh, tar, gzip, sha256sum and free space in ~/.cache`,
    explanation: 'Paddock logged in to the server, but could not install or start its own build there.',
  }),
  remote_connection_lost: defineError<{ server: string; command: string }>({
    class: 'runtime',
    left: 'unknown',
    message: (f) =>
      `the connection to ${f.server} was lost, so the outcome of ${f.command} is unknown. It stops at its next safe point, and running VMs keep running. When the server answers again, status shows the nodes, history the operations and plan the provisioning steps`,
    next: () => [['status'], ['history'], ['plan']],
    explanation:
      'The connection ended during a change. The server stops the command at its next safe point and releases the lock.',
    details: ['If the network fails silently, the client gives up after about 40 seconds and the server after 45.'],
    commands: ['status', 'history'],
  }),
  remote_unsupported: defineError<{ server: string; command?: string }>({
    class: 'capability',
    message: (f) =>
      `the lab is on ${f.server}, and ${f.command ?? 'this command'} works only for a lab on this machine`,
    explanation: 'The command changes the machine that runs the VMs as root, so it does not work for a remote lab.',
  }),
  lab_on_other_machine: defineError<LabOnOtherMachineFields>({
    class: 'conflict',
    message: (f, run) =>
      `lab ${f.lab} is on ${machine(f.server)}, not on ${machine(f.requested)}. ${otherMachineRemedy(f, run)}`,
    next: () => [['list']],
    explanation: 'A lab stays on its machine until it is purged. Use a second lab for another machine.',
    commands: ['list'],
  }),
  remote_lab_exists: defineError<{ server: string; name: string; attach: NextCommand }>({
    class: 'conflict',
    message: (f, run) =>
      `${f.server} already has a lab named ${f.name}, which this machine does not know. Choose another name with --lab. If that lab is this project's own, run ${run(f.attach)}`,
    next: (f) => [['up', '--lab', `${f.name.slice(0, 38)}-2`, '--remote', f.server]],
    explanation:
      'Another machine or project created a lab of that name on the server. Attach it, or choose another name.',
  }),
  /** `lab` is the name on this machine, and `path` is its record. */
  remote_lab_replaced: defineError<{ server: string; name: string; lab: string | null; path: string }>({
    class: 'conflict',
    message: (f, run) =>
      `lab ${f.name} on ${f.server} was deleted, and another lab now has its name. ${
        f.lab === null
          ? `To use the new lab, remove labId from ${f.path}`
          : `To leave the new lab alone, run ${run(['forget', f.lab])}. To use it, run ${run(['attach', f.lab, '--remote', f.server])}`
      }`,
    explanation:
      'Another client purged the lab and created a lab of the same name. Forget the old lab, or attach the new lab.',
    details: [
      "The client records the lab's ID. A record without an ID takes that of the server's current lab at the next status, session or change.",
    ],
  }),
  remote_record_damaged: defineError<{ path: string }>({
    class: 'integrity',
    message: (f) => `${f.path}: damaged. Delete the file, then run paddock attach NAME --remote SERVER`,
    explanation: 'The file that names the server of a lab is invalid. Delete it and attach the lab again.',
  }),
};
