// Generates shell completion from the command table.
import { aliases, aliasesOf } from './aliases.ts';
import type { Command, OptionSpec } from './command.ts';
import { parentSummary, topLevelName } from './help.ts';
import { globalOptions, helpOption } from './options.ts';

type Shell = 'bash' | 'zsh' | 'fish';

/** The completions that are valid after a command. */
interface CompletionEntry {
  /** Empty for the beginning of the line. */
  readonly command: string;
  readonly summary: string;
  /** Words that may come next. */
  readonly words: readonly string[];
  readonly options: readonly CompletionOption[];
  readonly operands: readonly (NameKind | 'files')[];
}

interface CompletionOption {
  /** `--file`, `-f`. */
  readonly names: readonly string[];
  readonly value: 'none' | NameKind | 'files' | 'other';
  readonly description: string;
}

type NameKind = keyof typeof listNames;

/** Shell commands that print one name per line. Bash expands the words that it offers, so they print only plain names. */
const listNames = {
  nodes:
    "paddock hosts 2>/dev/null | cut -d ' ' -f 2; paddock groups 2>/dev/null | grep -Eo '^[[:alnum:]_.-]+:' | tr -d :",
  labs: 'paddock completion labs 2>/dev/null',
  images: 'paddock completion images 2>/dev/null',
};

/** By the name of an argument. */
const operandKinds: Readonly<Record<string, CompletionEntry['operands']>> = {
  node: ['nodes'],
  lab: ['labs'],
  image: ['images'],
  file: ['files'],
  path: ['nodes', 'files'],
};

/** By the name of an option's value, as in `--from <lab>`. */
const valueKinds: Readonly<Record<string, CompletionOption['value']>> = {
  lab: 'labs',
  image: 'images',
  path: 'files',
  file: 'files',
  directory: 'files',
};

/** Generates a completion script. The script looks up the names of nodes, groups, labs and images at completion time. */
export function shellScript(shell: Shell, table: readonly CompletionEntry[]): string {
  const scripts = { bash: bashScript, zsh: zshScript, fish: fishScript } satisfies Record<Shell, unknown>;
  return scripts[shell](table);
}

/** Returns entries for the top level, for each parent of subcommands, and for each command. */
export function completionTable(commands: readonly Command[]): readonly CompletionEntry[] {
  const topLevel = [...new Set(commands.map(topLevelName))];
  const groups = topLevel.filter((word) => commands.some(({ name }) => name.startsWith(`${word} `)));
  return [
    parentEntry('', { words: [...topLevel, 'help'], summary: '' }),
    ...groups.map((group) => {
      const words = commands.flatMap(({ name }) =>
        name.startsWith(`${group} `) ? [name.slice(group.length + 1)] : [],
      );
      return parentEntry(group, { words: [...words, ...aliasWords(group)], summary: parentSummary(group) });
    }),
    ...commands.map(commandEntry),
    ...commands.flatMap(aliasEntries),
  ];
}

function aliasWords(command: string): readonly string[] {
  return aliases.filter(({ parent }) => parent === command).map(({ alias }) => alias);
}

/** Repeats the entry of a subcommand for its other names. */
function aliasEntries(command: Command): readonly CompletionEntry[] {
  return aliasesOf(command.name)
    .filter(({ alias, word }) => !alias.startsWith('-') && !word.startsWith('-'))
    .map(({ parent, alias }) => ({ ...commandEntry(command), command: `${parent} ${alias}` }));
}

function parentEntry(command: string, { words, summary }: Pick<CompletionEntry, 'words' | 'summary'>): CompletionEntry {
  return { command, summary, words, options: [...globalOptions, helpOption].map(optionEntry), operands: [] };
}

function commandEntry(command: Command): CompletionEntry {
  return {
    command: command.name,
    summary: command.summary,
    words: [...command.arguments.flatMap((argument) => argument.choices ?? []), ...aliasWords(command.name)],
    options: [...command.options, ...globalOptions, helpOption].map(optionEntry),
    operands: command.arguments.flatMap(({ name }) => operandKinds[name] ?? []),
  };
}

function optionEntry({ flags, description }: OptionSpec): CompletionOption {
  const [, value] = /<(.*)>/.exec(flags) ?? [];
  return {
    names: flags.match(/--?[a-z][a-z-]*/gi) ?? [],
    value: value === undefined ? 'none' : (valueKinds[value] ?? 'other'),
    description,
  };
}

/** macOS has Bash 3.2, which lacks `mapfile` and `compopt`, and cannot `source` a pipe. */
function bashScript(table: readonly CompletionEntry[]): string {
  return `# Completes paddock in bash: eval "$(paddock completion bash)"
_paddock() {
  local current=\${COMP_WORDS[COMP_CWORD]} previous=\${COMP_WORDS[COMP_CWORD - 1]}
  local command='' word='' offered='' kinds='' skip='' index
  for ((index = 1; index < COMP_CWORD; index++)); do
    word=\${COMP_WORDS[index]}
${commandScanner(table)}
  done
${wordChooser(table)}
  COMPREPLY=($(compgen -W "$offered" -- "$current"))
  [[ $kinds != *files* || \${#COMPREPLY[@]} -gt 0 ]] || compopt -o default 2>/dev/null
}
complete -F _paddock paddock
type compopt >/dev/null 2>&1 || complete -o default -F _paddock paddock`;
}

function zshScript(table: readonly CompletionEntry[]): string {
  return `#compdef paddock
# Completes paddock in zsh: source <(paddock completion zsh), after compinit
_paddock() {
  local command='' word='' offered='' kinds='' skip=''
  local current=\${words[CURRENT]} previous=\${words[CURRENT-1]}
  for word in \${words[2,CURRENT-1]}; do
${commandScanner(table)}
  done
${wordChooser(table)}
  compadd -- \${=offered}
  [[ $kinds != *files* ]] || _files
}
# As a file in $fpath, this script is the body of the function, and must complete on its first call.
if [[ \${funcstack[1]} == _paddock ]]; then _paddock "$@"; else compdef _paddock paddock; fi`;
}

/** Generates the loop body that finds the command before the cursor, skipping options and their values. */
function commandScanner(table: readonly CompletionEntry[]): string {
  const withValue = table.flatMap(({ options }) => options.filter(({ value }) => value !== 'none'));
  return `    if [[ -n $skip ]]; then skip=''; continue; fi
    case $word in
    ${[...new Set(withValue.flatMap(({ names }) => names))].join('|')}) skip=1 ;;
    -*) ;;
    *) case $command in '') command=$word ;; ${groupNames(table)}) command="$command $word" ;; esac ;;
    esac`;
}

/** Generates the code that sets `offered` and `kinds`. One option, such as `--from`, can differ between commands. */
function wordChooser(table: readonly CompletionEntry[]): string {
  const globalNames = globalOptions.map(optionEntry).flatMap(({ names }) => names);
  const patterns = new Map<string, Set<string>>();
  for (const { command, options } of table) {
    for (const { names, value } of options.filter((option) => option.value !== 'none')) {
      const own = names.map((name) => (globalNames.includes(name) ? `*':${name}'` : `'${command}:${name}'`));
      patterns.set(value, new Set([...(patterns.get(value) ?? []), ...own]));
    }
  }
  const values = [...patterns].map(([kind, each]) => `  ${[...each].join('|')}) kinds=${kind} ;;`);
  const commands = table.map(({ command, words, options, operands }) => {
    const offered = [...words, ...options.flatMap(({ names }) => names)].join(' ');
    return `  '${command}:'*) offered='${offered}' kinds='${operands.join(' ')}' ;;`;
  });
  const lookups = Object.entries(listNames).map(
    ([kind, list]) => `  [[ $kinds != *${kind}* || $current == -* ]] || offered="$offered $(${list})"`,
  );
  return ['  case "$command:$previous" in', ...values, ...commands, '  esac', ...lookups].join('\n');
}

function groupNames(table: readonly CompletionEntry[]): string {
  const groups = table.flatMap(({ command }) => (command.includes(' ') ? [command.split(' ')[0] ?? ''] : []));
  return [...new Set(groups)].join('|') || '-';
}

function fishScript(table: readonly CompletionEntry[]): string {
  const lines = table.flatMap((entry) => fishLines(entry));
  return [
    '# Completes paddock in fish: paddock completion fish | source',
    ...Object.entries(listNames).map(([kind, list]) => `function __paddock_${kind}; ${list}; end`),
    'complete -c paddock -f',
    ...lines,
  ].join('\n');
}

function fishLines({ command, words, options, operands, summary }: CompletionEntry): readonly string[] {
  const parts = command.split(' ');
  const seen = parts.map((part) => `__fish_seen_subcommand_from ${part}`).join('; and ');
  const condition = command === '' ? '__fish_use_subcommand' : seen;
  const comment = summary === '' ? '' : ` # ${summary}`;
  const line = (rest: string) => `complete -c paddock -n '${condition}' ${rest}`;
  return [
    ...(words.length === 0 ? [] : [`${line(`-a '${words.join(' ')}'`)}${comment}`]),
    ...[...new Set(operands)].map((kind) => line(kind === 'files' ? '-F' : `-a '(__paddock_${kind})'`)),
    ...options.map((option) => line(fishOption(option))),
  ];
}

function fishOption({ names, value, description }: CompletionEntry['options'][number]): string {
  const flags = names.map((name) => (name.startsWith('--') ? `-l ${name.slice(2)}` : `-s ${name.slice(1)}`));
  const valueFlags: Record<string, string> = { none: '', files: ' -r -F', other: ' -x' };
  return `${flags.join(' ')}${valueFlags[value] ?? ` -x -a '(__paddock_${value})'`} -d '${description.replaceAll("'", "\\'")}'`;
}
