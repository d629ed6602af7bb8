// The shell text that launches a playbook step on the control node.
import { type FactOwner, gatheredFact } from './facts.ts';
import type { Variables } from '../provision/model.ts';
import { quote } from '../provision/quote.ts';

/** Where the playbook finds the manifest's directory, relative to the login user's home. */
const projectDirectory = 'paddock-project';

interface GeneratedFiles {
  /** Written into the project. */
  readonly files: Variables;
  /** The files of ansible/, routes.sh and lab.yml. */
  readonly scripts: Variables;
}

interface ControlPlaybook {
  /** The size of the text from `renderFileWriter`. */
  readonly writerBytes: number;
  /** Relative to the project. */
  readonly overrides: string | undefined;
  readonly nodes: readonly FactOwner[];
  readonly args: readonly string[];
  readonly extraVars?: string;
  readonly galaxy?: readonly string[];
}

/** These commands travel in the payload, because Linux limits the launch text to 128 KiB. */
export function renderFileWriter({ files, scripts }: GeneratedFiles): string {
  return `${[...write(files, ''), ...write(scripts, '"$paddock_work"/')].join(' &&\n')}\n`;
}

/**
 * The payload is an archive of the project, in which ansible-playbook runs, followed by the file writer. `extraVars` may
 * hold passwords, so their file is private and is deleted afterwards.
 */
export function controlPlaybookCommand({
  writerBytes,
  overrides,
  nodes,
  args,
  extraVars,
  galaxy,
}: ControlPlaybook): string {
  const commands = [
    // The project is unpacked over its last copy, in which a deleted override would still apply.
    ...(overrides === undefined ? [] : [`rm -rf ${quote(`${projectDirectory}/${overrides}`)}`]),
    `to=${projectDirectory}; ${extractCommand}`,
    'paddock_state=$PWD/.paddock-ansible',
    'cd "$to"',
    'mkdir -p -m 700 "$paddock_state"',
    'paddock_work=$(mktemp -d "$paddock_state/run.XXXXXX")',
    `trap 'echo; cat "$paddock_work/report" 2>/dev/null; rm -rf "$paddock_work"' EXIT`,
    "trap 'exit 143' TERM",
    `tail -c ${writerBytes} "$1" >"$paddock_work/write-files"`,
    '. "$paddock_work/write-files"',
    'chmod 700 "$paddock_work/ssh.sh"',
    expireFacts,
    ...nodes.map(
      ({ hostKey, instance, hasPlayed }) => `expire_facts ${quote(hostKey)} ${instance} ${String(hasPlayed)}`,
    ),
    'export LC_ALL=C.UTF-8 PATH="${paddock_path:+$paddock_path:}$PATH:$HOME/.local/bin"',
  ];
  const words = args.map(quote);
  if (galaxy !== undefined) commands.push(`ansible-galaxy ${galaxy.map(quote).join(' ')}`);
  if (extraVars !== undefined) {
    commands.push(`printf %s ${quote(extraVars)} >"$paddock_work/extra-vars.yml"`);
    words.unshift('--extra-vars="@$paddock_work/extra-vars.yml"');
  }
  const run = `sh "$paddock_work/run-ansible.sh" "$paddock_work" "$paddock_state/facts" ansible-playbook ${words.join(' ')}`;
  commands.push(`{ ${run}; exit $?; }`);
  return commands.join(' && ');
}

/**
 * Unpacks the payload into `$to`. GNU tar would otherwise replace a link to a directory, and change the attributes of
 * existing directories.
 */
const extractCommand = [
  'case $(tar --version 2>&1) in *GNU*) keep="--keep-directory-symlink --no-overwrite-dir" ;; *) keep= ;; esac',
  'mkdir -p -- "$to" && tar $keep --no-same-permissions -x -o -m -C "$to" -f "$1"',
].join('; ');

function write(files: Variables, prefix: string): readonly string[] {
  return Object.entries(files).map(([name, text]) => `printf %s ${quote(text)} >${prefix}${quote(name)}`);
}

/**
 * The cache is restored and copied with the control node, so only a new instance outdates a node's facts. Since version
 * 2.19, Ansible starts the name of a file with its format.
 */
const expireFacts = [
  'expire_facts() { paddock_seen=$paddock_state/instance-$1',
  '[ -f "$paddock_seen" ] && read -r paddock_instance <"$paddock_seen" && [ "$paddock_instance" = "$2" ] && return',
  'for paddock_file in "$paddock_state/facts/$1" "$paddock_state"/facts/s[0-9]_"$1"',
  'do [ -f "$paddock_file" ] || continue',
  `if $3; then sed -i s/${gatheredFact.name}/${gatheredFact.outdated}/ "$paddock_file"; else rm "$paddock_file"; fi`,
  'done',
  'echo "$2" >"$paddock_seen"; }',
].join('; ');
