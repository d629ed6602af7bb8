// Points out the parts of scripts and Ansible's files that depend on Vagrant, on VirtualBox or on a box.
import type { FindingLevel } from '../../core/report/reports.ts';
import type { MachineContext } from './project.ts';
import { isTruthy } from './recording.ts';
import { searchedLines } from './search.ts';
import type { Line } from '../source-reader.ts';
import type { Step } from './steps.ts';

/** The names that the manifest gives to the interfaces of the machine, and to those of all machines. */
interface Interfaces {
  readonly own: readonly string[];
  readonly lab: readonly string[];
}

interface Match {
  readonly context: MachineContext;
  readonly interfaces: Interfaces;
  readonly line: Line;
  readonly word: string;
}

/** Null if the word makes no difference where it stands. */
type Verdict = readonly [FindingLevel, string] | null;

const checks: readonly (readonly [RegExp, (match: Match) => Verdict])[] = [
  [/\/dev\/sd[a-z]/gu, explainDisk],
  [/(?<=\b|\bansible_)(?:enp0s\d+|eth\d)\b/gu, explainInterface],
  [
    /\.vagrant(?:\.d)?\/(?:\{\{[^}]{0,80}\}\}|\{(?!\{)|[^\s{]){0,200}?private_key|\binsecure_private_key|\.vagrant\/provisioners\/ansible/gu,
    explainLogin,
  ],
  [/(?<=^[ \t-]{0,80}(?:ansible\.\w{1,10}\.)?)synchronize(?=:)/gu, explainSynchronize],
  [/\bgit@[\w.-]+|\bssh:\/\/|\bssh-add -[lL]\b/gu, explainAgent],
  [/(?<![\d.])10\.0\.2\.2(?!\.?\d)(?::\d+)?/gu, explainHost],
];

/** Each of the `stepFiles` is checked only for the machines whose steps use it. */
export function checkScripts(context: MachineContext, interfaces: Interfaces, stepFiles: ReadonlySet<string>): void {
  for (const [pattern, explain] of checks) {
    const lines = searchedLines(context).filter(
      ({ user, at }) => user !== 'person' || (explain === explainLogin && !stepFiles.has(at.file)),
    );
    const words = lines.flatMap((line) => Array.from(line.text.matchAll(pattern), ([word]) => ({ line, word })));
    for (const { line, word } of words) {
      const verdict = explain({ context, interfaces, line, word });
      if (verdict !== null) context.report[verdict[0]]('script', word, line.at, verdict[1]);
    }
  }
}

/** Canonical's boxes since 16.04 have a small cloud-init disk in second place. */
function explainDisk({ context: { machine, provider }, word }: Match): Verdict {
  const hasSeed =
    provider === 'virtualbox' && /^ubuntu\/(?!precise|trusty)/u.test(machine.settings.text('vm.box') ?? '');
  if (hasSeed && word === '/dev/sdb')
    return [
      'behavior',
      "this is the box's cloud-init disk. The first added disk is /dev/vdb in a node. Check the name",
    ];
  const letter = String.fromCharCode(word.charCodeAt(word.length - 1) - (hasSeed && word !== '/dev/sda' ? 1 : 0));
  return ['behavior', `this disk is /dev/vd${letter} in a node. Change the name`];
}

/** A playbook serves several machines, so the name may be meant for another. */
function explainInterface({ interfaces, line, word }: Match): Verdict {
  if ((line.user === 'shell' ? interfaces.own : interfaces.lab).includes(word))
    return ['note', 'the manifest gives the interface this name, so keep it there'];
  if (word === 'eth0' || word === 'enp0s3')
    return ['behavior', 'the image names the management interface. Use the interface of the default route'];
  return [
    'behavior',
    'the node has no interface of this name. Set it with vm_interface or vm_nics, or use $PADDOCK_INTERFACE',
  ];
}

/** The text before a path that Ansible uses only for its own logins. */
const loginKeySetting =
  /(?:\bansible_(?:ssh_)?private_key_file["']?\s*[=:]|^private_key_file\s*=|^--private-key[= ])\s*(?:\{\{[^}]{0,80}\}\}|[^\s{])*$/u;

function explainLogin({ line: { user, text }, word }: Match): Verdict {
  const remedy = 'For your own Ansible runs, add paddock-inventory as a second inventory';
  if (user === 'ansible' && loginKeySetting.test(text.slice(0, text.lastIndexOf(word))))
    return ['note', `the step logs in with the lab's key instead. ${remedy}`];
  if (user === 'ansible' || user === 'person')
    return ['behavior', `Vagrant's keys and inventory do not reach the nodes. ${remedy}`];
  // OpenSSH skips a missing key, and goes on to the key of the control node.
  const level = user === 'ansible_local' && text.includes('private_key_file') ? 'note' : 'behavior';
  return [level, 'nodes have no Vagrant key. The control node logs in to the others without one'];
}

function explainHost({ word }: Match): Verdict {
  const [, port = 'PORT'] = word.split(':');
  return ['behavior', `a node reaches only the listed ports of the host. To open one, set vm_host_ports: [${port}]`];
}

function explainSynchronize({ line }: Match): Verdict {
  if (line.user !== 'ansible') return null;
  return ['behavior', "rsync dials the node's address on your real network. Use the copy module, or run_on: control"];
}

function explainAgent({ context: { machine } }: Match): Verdict {
  if (!isTruthy(machine.settings.peek('ssh.forward_agent'))) return null;
  return ['behavior', 'steps get no forwarded SSH agent. Use HTTPS, or pass a key as a secret with from_file'];
}

/** Boxes accept passwords, and cloud images turn them off in a file that outranks the one that scripts edit. */
export function passwordLoginStep(context: MachineContext): Step | null {
  const use = searchedLines(context).find(({ text }) =>
    /\bsshpass\s+-|PasswordAuthentication\s+yes|\bansible_(?:ssh_)?pass/u.test(text),
  );
  if (use === undefined) return null;
  const message =
    'a step gives the login user the password vagrant, and lets nodes log in to each other with passwords';
  context.report.note('script', 'password login', use.at, message);
  // Before version 8.2, sshd includes no other file.
  const run = `echo "$SUDO_USER:vagrant" | chpasswd
file=/etc/ssh/sshd_config
if grep -q '^Include /etc/ssh/sshd_config.d/' $file; then mkdir -p $file.d; file=$file.d/00-lab-passwords.conf; fi
printf 'Match Address *,!10.0.2.0/24\\n  PasswordAuthentication yes\\nMatch all\\n' >>$file
systemctl try-reload-or-restart ssh 2>/dev/null || systemctl try-reload-or-restart sshd
`;
  return { label: 'password logins', fields: { run, sudo: true }, machines: [], scope: 'local', at: use.at };
}

/** For a lab without the password step. These tools suggest that its user logs in with a password later. */
export function reportMissingPassword(context: MachineContext): void {
  const use = searchedLines(context).find(({ text }) => /\b(?:sshpass|ssh-copy-id)\b/u.test(text));
  if (use === undefined) return;
  const message =
    'the login user no longer has the password vagrant. The control node logs in to the others with a key. If your own scripts need the password, add a step that sets it and allows password logins';
  context.report.note('script', 'password login', use.at, message);
}

const aptInstall = /\bapt(?:-get)?(?:\s+-\S+)*\s+install\b|^[ \t-]{0,80}(?:ansible\.\w{1,10}\.)?(?:apt|package):/u;
const aptUpdate = /\bapt(?:-get)?(?:\s+-\S+)*\s+update\b|\b(?:update.cache|cache_valid_time)\b/u;

/** Most boxes come with package lists, and cloud images do not. A playbook can install packages on every machine. */
export function packageListSteps(machines: readonly MachineContext[], lab: readonly MachineContext[]): readonly Step[] {
  const tasks = lab.flatMap(searchedLines).filter(({ user }) => user === 'ansible' || user === 'ansible_local');
  const task = tasks.some(({ text }) => aptUpdate.test(text))
    ? undefined
    : tasks.find(({ text }) => aptInstall.test(text));
  return machines.flatMap((context) => packageListStep(context, task) ?? []);
}

/** `task` installs packages in a playbook that never updates the lists. */
function packageListStep(context: MachineContext, task: Line | undefined): Step | null {
  const first =
    searchedLines(context).find(
      (line) =>
        line === task ||
        line.user === 'ansible_local' ||
        (line.user === 'shell' && (aptInstall.test(line.text) || aptUpdate.test(line.text))),
    ) ?? task;
  if (first === undefined || updatesPackageLists(first, context)) return null;
  context.report.note(
    'script',
    'apt-get install',
    first.at,
    'a step first runs apt-get update, because images have no package lists',
  );
  const fields = { run: 'if command -v apt-get >/dev/null; then apt-get update; fi', sudo: true };
  return { label: 'package lists', fields, machines: [context.machine.name], scope: 'local', at: first.at };
}

function updatesPackageLists(line: Line, context: MachineContext): boolean {
  // The installation of Ansible updates the lists.
  if (line.user === 'ansible_local') return searchedLines(context).includes(line);
  const [update, install] = [line.text.search(aptUpdate), line.text.search(aptInstall)];
  return update >= 0 && (install < 0 || update < install);
}
