// Points out the parts of scripts and playbooks that depend on VirtualBox or on a box.
import { posix } from 'node:path';
import type { Level } from './findings.ts';
import { type MachineContext, resolveHostPath } from './project.ts';
import { listOf, type Location, textOf } from './recording.ts';
import type { Step } from './steps.ts';

interface Line {
  readonly text: string;
  readonly at: Location;
}

/** `interfaces` are the names that the manifest gives the machine. */
export function checkScripts(context: MachineContext, steps: readonly Step[], interfaces: readonly string[]): void {
  for (const { text, at } of steps.flatMap((step) => linesOf(context, step))) {
    const words = text.matchAll(/\/dev\/sd[a-z]|\b(?:enp0s\d+|eth\d)\b|\.vagrant(?:\.d)?\/\S*private_key/gu);
    for (const [word] of words) {
      const [level, message] = explain(word, interfaces);
      context.report[level]('script', word, at, message);
    }
  }
}

function explain(word: string, interfaces: readonly string[]): readonly [Level, string] {
  if (word.startsWith('/dev/'))
    return ['behavior', `this disk is ${word.replace('/sd', '/vd')} in a node. Change the name`];
  if (word.startsWith('.'))
    return ['behavior', 'nodes have no Vagrant key. The control node logs in to the others without one'];
  if (interfaces.includes(word)) return ['note', 'the manifest gives the interface this name, so keep it there'];
  if (word === 'eth0' || word === 'enp0s3')
    return ['behavior', 'the image names the management interface. Use the interface of the default route'];
  return [
    'behavior',
    'the node has no interface of this name. Set it with vm_interface or vm_nics, or use $PADDOCK_INTERFACE',
  ];
}

/** Boxes accept passwords, and cloud images turn them off in a file that outranks the one that scripts edit. */
export function passwordLoginStep(context: MachineContext, steps: readonly Step[]): Step | null {
  const lines = steps.flatMap((step) => linesOf(context, step));
  const use = lines.find(({ text }) =>
    /\bsshpass\s+-|PasswordAuthentication\s+yes|\bansible_(?:ssh_)?pass/u.test(text),
  );
  if (use === undefined) return null;
  const message =
    'a step gives the login user the password vagrant, and lets nodes log in to each other with passwords';
  context.report.note('script', 'password login', use.at, message);
  const run = `echo "$SUDO_USER:vagrant" | chpasswd
mkdir -p /etc/ssh/sshd_config.d
printf 'Match Address *,!10.0.2.0/24\\n  PasswordAuthentication yes\\n' >/etc/ssh/sshd_config.d/00-lab-passwords.conf
systemctl try-reload-or-restart ssh 2>/dev/null || systemctl try-reload-or-restart sshd
`;
  return { label: 'password logins', fields: { run, sudo: true }, machines: [], scope: 'local', at: use.at };
}

/** Most boxes come with package lists, and cloud images do not. */
export function packageListStep(context: MachineContext, steps: readonly Step[]): Step | null {
  const uses = steps
    .flatMap((step) => linesOf(context, step))
    .flatMap(({ text, at }) => {
      const command = /\bapt(?:-get)?(?:\s+-\S+)*\s+(install|update)\b/u.exec(text)?.[1];
      return command === undefined ? [] : { command, at };
    });
  const [first] = uses;
  if (first?.command !== 'install') return null;
  context.report.note(
    'script',
    'apt-get install',
    first.at,
    'a step first runs apt-get update, because images have no package lists',
  );
  const fields = { run: 'if command -v apt-get >/dev/null; then apt-get update; fi', sudo: true };
  return { label: 'package lists', fields, machines: [context.machine.name], scope: 'local', at: first.at };
}

/** The lines of the step and of its script or playbook, without comments. Roles are not read. */
function linesOf({ project }: MachineContext, { fields, at }: Step): readonly Line[] {
  const own = ['run', 'args', 'env', 'extra_vars'].flatMap((name) => listOf(fields[name])).map(textOf);
  const lines = own.flatMap((value) => value.split('\n')).map((text) => ({ text, at }));
  const path = fields['script'] ?? fields['playbook'];
  if (typeof path === 'string') {
    const { absolute, file } = resolveHostPath(
      project,
      path.startsWith('~') ? path : posix.resolve(project.manifest, '..', path),
    );
    const texts = file?.kind === 'file' ? file.text.split('\n') : [];
    return [...lines, ...texts.map((text, index) => ({ text, at: { file: absolute, line: index + 1 } }))].filter(
      isCode,
    );
  }
  return lines.filter(isCode);
}

function isCode({ text }: Line): boolean {
  return !text.trimStart().startsWith('#');
}
