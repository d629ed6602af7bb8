// `init`, `doctor`, `setup`, `explain`, `version` and `completion`.
import { dirname, join, relative } from 'node:path';
import { directories } from '../../api/compose.ts';
import { findCheckout } from '../../api/selection/project.ts';
import { initProject } from '../../api/selection/init-project.ts';
import { labOption } from '../../api/selection/lab-choice.ts';
import { type LabQuery, selectLab } from '../../api/selection/select-lab.ts';
import { operations } from '../../api/operations.ts';
import { version } from '../../api/version.ts';
import { oneLine } from '../../core/base/text.ts';
import type { CommandFormatter } from '../../core/errors/classes.ts';
import { type Result, usageError } from '../../core/errors/result.ts';
import { initPresets } from '../../core/manifest/presets.ts';
import type { SetUpHostReport } from '../../core/report/reports.ts';
import { formatCommand, type InvocationOptions, takesManifest } from '../../ui/errors.ts';
import { doctorJson, doctorText } from '../../ui/listings.ts';
import { success } from '../../ui/outcomes.ts';
import type { Command, CommandResult, Invocation } from '../command.ts';
import type { Companion } from '../init-companions.ts';
import type { NewManifest } from '../init-settings.ts';
import {
  fileOption,
  flag,
  imageOption,
  requestedArch,
  resolvePath,
  textOption,
  yesOption,
  timeoutOption,
} from '../options.ts';

const defaultFile = 'paddock.yml';

const shells = ['bash', 'zsh', 'fish'] as const;

export const initCommand: Command = {
  name: 'init',
  summary: 'Create a manifest from a preset, inventory or Vagrantfile',
  details:
    'The preset dev has one node that works in this Git checkout. Its manifest goes to the root of the checkout, and also fits your colleagues. The preset web has the nodes web and db. The presets single and meta have one node, dual has two, trio three and full four. Run up to create them. Never overwrites a file that you wrote or edited. The project gets a lab that is named after its directory. --from lists what it could not keep, and exits with 5 if the lab behaves differently. An inventory is only read. A second run with other options rewrites an unedited manifest, and otherwise prints the entries that the manifest lacks. A Vagrantfile runs as a program with your rights. It needs Ruby, which setup installs in a directory with a Vagrantfile.',
  arguments: [
    {
      name: 'preset',
      required: false,
      variadic: false,
      description: `One of ${initPresets.join(', ')} (default: single)`,
      choices: initPresets,
    },
  ],
  options: [
    { flags: '-f, --file <path>', description: `File to create (default: ./${defaultFile})` },
    {
      flags: '--image <image>',
      description:
        'Base image, such as d13 (default: $PADDOCK_IMAGE or u24). For a Vagrantfile, it replaces every box, and BOX=IMAGE replaces one',
      repeatable: true,
    },
    {
      flags: '--cpu <count>',
      description: 'CPUs per node (default: 2, or 1 for local-mini). A large inventory gets 1',
    },
    {
      flags: '--mem <size>',
      description:
        'Memory per node (default: 2GiB, 4GiB for dev, or 256MiB for local-mini). A large inventory gets less',
    },
    {
      flags: '--cidr <network>',
      description:
        'Private /24 network for the addresses that Paddock chooses (default: 10.10.10.0/24, which a preset avoids if the host routes it, or 192.168.56.0/24 for a Vagrantfile). An inventory keeps its own if it can',
    },
    { flags: '--private', description: 'With dev, give the node its own copy of the checkout instead of sharing it' },
    {
      flags: '--from <path>',
      description:
        'Convert this inventory, ansible.cfg, Vagrantfile or directory, or the JSON of ansible-inventory --list (- for stdin)',
    },
    {
      flags: '--rehearsal',
      description:
        "Give the nodes the addresses of an inventory's servers, skip the tasks that would act on this computer, add a stand-in for Let's Encrypt if a play needs it, and imply --internet packages. A list in --internet extends that, and true or false replaces it (default for a new manifest)",
    },
    {
      flags: '--no-rehearsal',
      description:
        "Let an inventory's playbooks run local tasks, decrypt vaults and reach your real servers and services",
    },
    {
      flags: '--limit <pattern>',
      description: 'Hosts or groups of the inventory that get a node, as in Ansible',
      repeatable: true,
    },
    {
      flags: '--playbook <path>',
      description: 'Playbook that becomes a manual step (default: site.yml, or the only playbook)',
      repeatable: true,
    },
    {
      flags: '--internet <list>',
      description:
        "What an inventory's nodes may reach: packages (with the project's download hosts), names, addresses or URLs, separated by commas; or true or false (default: packages, or true with --no-rehearsal)",
      repeatable: true,
    },
    { flags: '--provider <name>', description: 'Provider whose settings are converted: virtualbox or libvirt' },
    {
      flags: '--env <variable>',
      description: 'Pass a variable to the Vagrantfile: NAME or NAME=VALUE',
      repeatable: true,
    },
  ],
  examples: [
    'paddock init',
    'paddock init dev',
    'paddock init dev --private',
    'paddock init web',
    'paddock init --image u24 --cpu 4 --mem 8G',
    'paddock init trio -f lab.yml',
    'paddock init --from inventories/production --image d13',
    'paddock init --from Vagrantfile',
  ],
  async run(invocation) {
    const file = textOption(invocation, 'file') ?? (isDevPreset(invocation) ? projectFile(invocation) : defaultFile);
    if (file === '-') return usageError('init cannot write to stdout; specify a file, for example -f lab.yml');
    const path = resolvePath(invocation, file);
    if (!path.ok) return path;
    const manifest = await buildManifest(invocation, path.value);
    if (!manifest.ok) return manifest;
    const { text, origin, exit, json, lines, replaces = false, warnings = [] } = manifest.value;
    const warn = (messages: readonly string[]): void => {
      for (const message of messages) invocation.environment.streams.stderr.write(`warning: ${oneLine(message)}\n`);
    };
    if (text === null) {
      warn(warnings);
      const summary = `left ${file} unchanged (${origin})`;
      return {
        kind: 'result',
        exit,
        json: { file: path.value, ...json, next: [] },
        text: [summary, ...lines].join('\n'),
      };
    }
    const location = {
      env: invocation.env,
      cwd: invocation.cwd,
      home: invocation.global.home,
      lab: invocation.global.lab ?? null,
    };
    const { describeCompanions, writeCompanions } = await import('../init-companions.ts');
    const companions: Companion[] = [];
    const create = async (): Promise<Result<unknown>> => {
      const files = invocation.newFiles();
      const created = await writeCompanions(files, dirname(path.value), manifest.value);
      if (!created.ok) return created;
      companions.push(...created.value);
      return files[replaces ? 'replace' : 'create'](path.value, text);
    };
    const { remote: server = null } = invocation.global;
    const written = await initProject(location, { path: path.value, server, create });
    if (!written.ok) return written;
    const beside = describeCompanions(companions);
    warn([...warnings, ...beside.warnings]);
    const lab = written.value.isNew ? written.value.name : null;
    const remote = written.value.remote?.isRecorded === true ? null : server;
    const { commandOptions, labName } = await optionsAfterInit(
      { ...location, file, path: path.value },
      { ...invocation.commandOptions, remote },
    );
    const run: CommandFormatter = (command) =>
      formatCommand(command, takesManifest(command) ? commandOptions : { ...commandOptions, lab: labName });
    const next = manifest.value.next?.(run) ?? [run(['plan']), run(['up'])];
    return {
      kind: 'result',
      exit,
      json: {
        file: path.value,
        ...json,
        next,
        ...(lab !== null && { lab }),
        ...(companions.length > 0 && { companions }),
      },
      text: [
        `${replaces ? 'rewrote' : 'wrote'} ${file} (${origin})`,
        ...beside.lines,
        ...(lab === null ? [] : [`created lab ${lab} for this project`]),
        ...lines,
        ...(invocation.isRemedy ? [] : next.map((line) => `next: ${line}`)),
      ].join('\n'),
    };
  },
};

/** The options with which a command finds the new manifest, and the name with which one without `-f` finds its lab. */
async function optionsAfterInit(
  { path, file, ...location }: LabQuery & { readonly file: string; readonly path: string },
  options: InvocationOptions,
): Promise<{ readonly commandOptions: InvocationOptions; readonly labName: string | null }> {
  const query = { ...location, file: options.file, allowNew: true };
  const usual = await selectLab(query);
  const isFound = usual.ok && directories.realPath(usual.value.lab.manifest ?? '/') === directories.realPath(path);
  const complete = isFound ? query : { ...query, file };
  const selected = await selectLab(complete);
  const labName = selected.ok ? await labOption(selected.value.lab, complete) : location.lab;
  const lab = selected.ok && selected.value.lab.selectedBy === 'name' ? labName : location.lab;
  return { commandOptions: { ...options, file: complete.file, lab }, labName };
}

function isDevPreset(invocation: Invocation): boolean {
  return invocation.arguments[0] === 'dev';
}

/** The manifest of `init dev`, relative to the working directory. */
export function projectFile(invocation: Invocation): string {
  const root = findCheckout(invocation);
  return root === null ? defaultFile : join(relative(directories.realPath(invocation.cwd ?? root), root), defaultFile);
}

async function buildManifest(invocation: Invocation, path: string): Promise<Result<NewManifest>> {
  if (isDevPreset(invocation)) return (await import('../init-dev.ts')).manifestOfProject(invocation, path);
  if (flag(invocation, 'private'))
    return usageError('--private needs the preset dev, and takes no --from. Run paddock init dev --private');
  const from = textOption(invocation, 'from');
  if (from === null) return (await import('../init-settings.ts')).manifestOfPreset(invocation);
  return (await import('../init-from.ts')).convertedManifest(invocation, { from, manifest: path });
}

export const doctorCommand: Command = {
  name: 'doctor',
  summary: 'Check the host and suggest fixes',
  details:
    'With --boot, also creates, tests and destroys a temporary lab. Only the image is kept. If a killed check left its lab, any later doctor removes it.',
  arguments: [],
  options: [
    {
      flags: '--boot [image]',
      description: "Test a lab of this image (default: the project's image, or that of init)",
    },
    {
      flags: '--timeout <time>',
      description: 'With --boot, the time limit of each boot, such as 30m (default: vm_boot_timeout)',
    },
  ],
  examples: ['paddock doctor', 'paddock doctor --boot', 'paddock doctor --boot el9 --json'],
  showsProgress: true,
  async run(invocation) {
    const timeoutSeconds = timeoutOption(invocation);
    if (!timeoutSeconds.ok) return timeoutSeconds;
    if (invocation.options['boot'] !== undefined) {
      const request = { image: textOption(invocation, 'boot'), timeoutSeconds: timeoutSeconds.value };
      const report = await operations['doctor --boot'](request, invocation);
      return report.ok
        ? (await import('../../ui/boot-check.ts')).bootOutcome(report.value, invocation.commandOptions)
        : report;
    }
    if (timeoutSeconds.value !== null) return usageError('--timeout requires --boot');
    const checked = await operations.doctor({}, invocation);
    if (!checked.ok) return checked;
    const report = checked.value;
    const { commandOptions, color } = invocation;
    const output = {
      json: doctorJson(report, commandOptions),
      text: doctorText(report, { commandOptions, color }),
    };
    if (report.ready) return success(output);
    const missing = report.findings.filter(({ state }) => state === 'missing');
    const failures = missing.flatMap((finding) => finding.failures);
    return { kind: 'failed', failures, report: { ...output, status: 'error' } };
  },
};

export const setupCommand: Command = {
  name: 'setup',
  summary: 'Install missing host packages',
  details:
    'Includes the tools that the project needs, such as Ansible for a playbook step and Ruby for a Vagrantfile. Asks for confirmation, then runs apt, dnf, pacman or Homebrew, with sudo if needed. If that is not possible, prints the command to run.',
  arguments: [],
  options: [
    fileOption,
    imageOption,
    yesOption,
    { flags: '--dry-run', description: 'Show the missing tools and the install command' },
    {
      flags: '--arch <arch>',
      description: 'Also install the emulator and firmware for amd64 or arm64 (default: vm_arch)',
    },
    { flags: '--all', description: 'Also install the tools for `image build debian`' },
  ],
  examples: ['paddock setup --dry-run', 'paddock setup --yes'],
  async run(invocation) {
    const arch = requestedArch(invocation);
    if (!arch.ok) return arch;
    const request = {
      file: textOption(invocation, 'file'),
      arch: arch.value,
      all: flag(invocation, 'all'),
      dryRun: flag(invocation, 'dryRun'),
      yes: flag(invocation, 'yes'),
    };
    const report = await operations.setup(request, invocation);
    if (!report.ok) return report;
    const { status, missing, packages, command } = report.value;
    const json = { status, missing: missing.map(({ tool }) => tool), packages, command };
    return success({ json, text: setupText(report.value) });
  },
};

export const explainCommand: Command = {
  name: 'explain',
  summary: 'Explain an error, warning, label or manifest variable',
  arguments: [
    {
      name: 'name',
      required: false,
      variadic: false,
      description: 'Code, label or variable; omit it to list all names',
    },
  ],
  options: [],
  examples: ['paddock explain', 'paddock explain nodes_removed', 'paddock explain vm_mem', 'paddock explain reload'],
  async run(invocation): Promise<CommandResult> {
    const { explain, listTopics, nearestTopic } = await import('../../core/report/explain.ts');
    const { explainText } = await import('../../ui/explain.ts');
    const [name] = invocation.arguments;
    if (name === undefined) {
      const all = listTopics();
      const text = Object.entries(all)
        .map(([kind, names]) => [`${kind}:`, ...names].join('\n'))
        .join('\n\n');
      return success({ json: all, text });
    }
    const found = explain(name);
    if (found !== null) return success({ json: found, text: explainText(found) });
    const nearest = nearestTopic(name);
    const problem = `unknown code, label or variable ${JSON.stringify(name)}${nearest === null ? '; run paddock explain to list all names' : `, did you mean ${nearest}`}`;
    return usageError(problem);
  },
};

export const versionCommand: Command = {
  name: 'version',
  summary: 'Print the version',
  arguments: [],
  options: [],
  examples: ['paddock version --json'],
  run: () =>
    success({
      json: { version, node: process.versions.node, platform: process.platform, arch: process.arch },
      text: version,
    }),
};

/** Takes the command table as a function, because the table contains this command. */
export function completionCommand(commands: () => readonly Command[]): Command {
  return {
    name: 'completion',
    summary: 'Print a shell completion script',
    arguments: [
      {
        name: 'shell',
        required: true,
        variadic: false,
        description: `One of ${shells.join(', ')}. The scripts pass labs or images to list those names`,
        choices: shells,
      },
    ],
    options: [],
    examples: ['paddock completion bash', 'paddock completion fish'],
    async run(invocation) {
      const requested = invocation.arguments[0] ?? '';
      if (requested === 'labs' || requested === 'images') {
        const { namesToComplete } = await import('../../api/completion.ts');
        const names = await namesToComplete(requested, invocation);
        return success({ json: { names }, text: names.join('\n'), verbatim: true });
      }
      const shell = shells.find((each) => each === requested);
      if (shell === undefined) {
        return usageError(`unsupported shell ${JSON.stringify(requested)}; expected one of ${shells.join(', ')}`);
      }
      const { completionTable, shellScript } = await import('../completion.ts');
      const script = shellScript(shell, completionTable(commands()));
      return success({ json: { shell, script }, text: script, verbatim: true });
    },
  };
}

function setupText({ status, missing, packages, command }: SetUpHostReport): string {
  if (status === 'nothing_missing') return 'nothing is missing';
  if (status === 'installed') return `installed: ${packages.join(', ')}`;
  return [`missing: ${missing.map(({ tool }) => tool).join(', ')}`, `would run: ${command ?? ''}`].join('\n');
}
