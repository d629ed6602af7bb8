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
  readonly operands: 'nodes' | 'files' | 'nodes or files' | 'none';
}

interface CompletionOption {
  /** `--file`, `-f`. */
  readonly names: readonly string[];
  readonly value: 'none' | 'file' | 'other';
  readonly description: string;
}

/**
 * Prints one node or group name per line, or nothing if there is no lab. A group name can be any text and bash expands
 * the words that it offers, so only plain names are printed.
 */
const listNodes =
  "paddock hosts 2>/dev/null | cut -d ' ' -f 2; paddock groups 2>/dev/null | grep -Eo '^[[:alnum:]_.-]+:' | tr -d :";

/** Generates a completion script. The script looks up node and group names at completion time. */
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
  return { command, summary, words, options: [...globalOptions, helpOption].map(optionEntry), operands: 'none' };
}

function commandEntry(command: Command): CompletionEntry {
  return {
    command: command.name,
    summary: command.summary,
    words: [...command.arguments.flatMap((argument) => argument.choices ?? []), ...aliasWords(command.name)],
    options: [...command.options, ...globalOptions, helpOption].map(optionEntry),
    operands: operandKind(command),
  };
}

function operandKind(command: Command): CompletionEntry['operands'] {
  const names = command.arguments.map(({ name }) => name);
  if (names.includes('path')) return 'nodes or files';
  if (names.includes('node')) return 'nodes';
  return names.includes('file') ? 'files' : 'none';
}

function optionEntry({ flags, description }: OptionSpec): CompletionOption {
  const [, value] = /<(.*)>/.exec(flags) ?? [];
  const isFile = value !== undefined && /^(path|file|directory)$/.test(value);
  return {
    names: flags.match(/--?[a-z][a-z-]*/gi) ?? [],
    value: value === undefined ? 'none' : isFile ? 'file' : 'other',
    description,
  };
}

function bashScript(table: readonly CompletionEntry[]): string {
  return `# Completes paddock in bash: source <(paddock completion bash)
_paddock() {
  local current=\${COMP_WORDS[COMP_CWORD]} previous=\${COMP_WORDS[COMP_CWORD - 1]}
  local command='' word='' words='' nodes='' files='' skip='' index
  for ((index = 1; index < COMP_CWORD; index++)); do
    word=\${COMP_WORDS[index]}
${commandScanner(table)}
  done
  COMPREPLY=()
${switchOverrides(table)}
  case $previous in
  ${optionPattern(table, 'file')}) compopt -o default 2>/dev/null; return ;;
  ${optionPattern(table, 'other')}) return ;;
  esac
  case $command in
${commandCases(table)}
  esac
  [[ -z $nodes || $current == -* ]] || words="$words $(${listNodes})"
  mapfile -t COMPREPLY < <(compgen -W "$words" -- "$current")
  [[ -z $files || \${#COMPREPLY[@]} -gt 0 ]] || compopt -o default 2>/dev/null
}
complete -F _paddock paddock`;
}

function zshScript(table: readonly CompletionEntry[]): string {
  return `#compdef paddock
# Completes paddock in zsh: source <(paddock completion zsh), after compinit
_paddock() {
  local command='' word='' words_='' nodes='' files='' skip=''
  local previous=\${words[CURRENT-1]}
  for word in \${words[2,CURRENT-1]}; do
${commandScanner(table)}
  done
${switchOverrides(table)}
  case $previous in
  ${optionPattern(table, 'file')}) _files; return ;;
  ${optionPattern(table, 'other')}) return ;;
  esac
  case $command in
${commandCases(table).replaceAll(" words='", " words_='")}
  esac
  [[ -z $nodes || \${words[CURRENT]} == -* ]] || words_="$words_ $({ ${listNodes}; } | tr '\\n' ' ')"
  compadd -- \${=words_}
  [[ -z $files ]] || _files
}
# As a file in $fpath, this script is the body of the function, and must complete on its first call.
if [[ \${funcstack[1]} == _paddock ]]; then _paddock "$@"; else compdef _paddock paddock; fi`;
}

/** Generates the loop body that finds the command before the cursor, skipping options and their values. */
function commandScanner(table: readonly CompletionEntry[]): string {
  return `    if [[ -n $skip ]]; then skip=''; continue; fi
    case $word in
    ${optionPattern(table, 'file')}|${optionPattern(table, 'other')}) skip=1 ;;
    -*) ;;
    *) case $command in '') command=$word ;; ${groupNames(table)}) command="$command $word" ;; esac ;;
    esac`;
}

/** Generates the `case` branches that set `words`, `files` and `nodes` for each command. */
function commandCases(table: readonly CompletionEntry[]): string {
  const cases = table.map(({ command, words, options, operands }) => {
    const all = [...words, ...options.flatMap(({ names }) => names)].join(' ');
    const assignments = [`words='${all}'`];
    if (operands.includes('nodes')) assignments.push('nodes=1');
    if (operands.includes('files')) assignments.push('files=1');
    return `    '${command}') ${assignments.join(' ')} ;;`;
  });
  return cases.join('\n');
}

/** Generates the exceptions for switches such as `logs -f`, whose name takes a value in other commands. */
function switchOverrides(table: readonly CompletionEntry[]): string {
  const optionsWithValue = `${optionPattern(table, 'file')}|${optionPattern(table, 'other')}`.split('|');
  const lines = table.flatMap(({ command, options }) =>
    options
      .flatMap(({ names, value }) => (value === 'none' ? names : []))
      .filter((name) => optionsWithValue.includes(name))
      .map((name) => `  [[ "$command $previous" != '${command} ${name}' ]] || previous=''`),
  );
  return lines.join('\n');
}

function optionPattern(table: readonly CompletionEntry[], kind: 'file' | 'other'): string {
  const names = table.flatMap(({ options }) =>
    options.filter(({ value }) => value === kind).flatMap((option) => option.names),
  );
  return [...new Set(names)].join('|');
}

function groupNames(table: readonly CompletionEntry[]): string {
  const groups = table.flatMap(({ command }) => (command.includes(' ') ? [command.split(' ')[0] ?? ''] : []));
  return [...new Set(groups)].join('|') || '-';
}

function fishScript(table: readonly CompletionEntry[]): string {
  const lines = table.flatMap((entry) => fishLines(entry));
  return [
    '# Completes paddock in fish: paddock completion fish | source',
    `function __paddock_nodes; ${listNodes}; end`,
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
    ...(operands.includes('nodes') ? [line("-a '(__paddock_nodes)'")] : []),
    ...(operands.includes('files') ? [line('-F')] : []),
    ...options.map((option) => line(fishOption(option))),
  ];
}

function fishOption({ names, value, description }: CompletionEntry['options'][number]): string {
  const flags = names.map((name) => (name.startsWith('--') ? `-l ${name.slice(2)}` : `-s ${name.slice(1)}`));
  const valueFlags = { none: '', file: ' -r -F', other: ' -x' } as const;
  return `${flags.join(' ')}${valueFlags[value]} -d '${description.replaceAll("'", "\\'")}'`;
}
