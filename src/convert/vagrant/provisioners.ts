// Translates the provisioners of a machine into steps.
import { posix } from 'node:path';
import { type AnsibleLab, translateAnsible, translateAnsibleLocal } from './ansible.ts';
import { notNeeded, reportUntranslated, type Rule, ruleFor } from './rules.ts';
import type { Provisioner } from './machine.ts';
import type { MachineContext } from './project.ts';
import { reportScriptReboots } from './reboots.ts';
import { isMapping } from '../values.ts';
import { textOf } from './recording.ts';
import { expandsKeys, hasKey, withKeyVariables } from './secrets.ts';
import { rebootStep, type StepContent, translateFile, translateShell } from './shell.ts';
import type { Step } from './steps.ts';

type Translator = (context: MachineContext, provisioner: Provisioner, lab: AnsibleLab) => StepContent | null;

const translators = new Map<string, Translator>([
  ['shell', translateShell],
  ['file', translateFile],
  ['ansible', translateAnsible],
  ['ansible_local', translateAnsibleLocal],
  ['reload', () => rebootStep],
]);

export const hostsPluginNote = "is not needed: every node resolves the others' names. For the host, see paddock hosts";

const typeRules: readonly Rule[] = [
  [/^(?:hosts|hostmanager)$/u, 'note', hostsPluginNote],
  [
    /^/u,
    'behavior',
    'was left out, because Paddock has no such provisioner. Add a step that installs and runs the tool',
  ],
];

const optionRules: readonly Rule[] = [
  [
    /^(?:keep_color|reset|binary|powershell_\w+|communicator_required|compatibility_mode|host_key_checking|force_remote_user|raw_ssh_args|tmp_path)$/u,
    'note',
    notNeeded,
  ],
  [
    /^upload_path$/u,
    'behavior',
    'the step runs its script from another path, and does not keep it. If the lab needs the file there, add a copy step',
  ],
  [/^sensitive$/u, 'note', 'to hide a value in the output, make it a secret with from_env or from_file'],
  [/^(?:version|install_mode|pip_\w+)$/u, 'behavior', 'the step installs the packaged Ansible. Edit it for another'],
  [/^ask_\w+$/u, 'behavior', 'steps cannot ask. Pass a password file in args'],
];

export function translateProvisioners(context: MachineContext, lab: AnsibleLab): readonly Step[] {
  const { machine, project, report } = context;
  const steps = machine.provisioners.flatMap((provisioner) => {
    const { name, type, options } = provisioner;
    const translate = translators.get(type);
    if (translate === undefined) {
      const [level, message] = ruleFor(type, typeRules);
      report[level]('provisioner', `vm.provision ${type}`, options.at, message);
      return [];
    }
    const content = translate(context, provisioner, lab);
    if (content === null) return [];
    options.take('type', 'preserve_order', 'id');
    const run = options.text('run');
    const schedule = run === 'never' ? { manual: true } : run === 'always' ? { rerun: 'always' } : {};
    reportUntranslated(report, options, { kind: 'provisioner', prefix: `${type} `, rules: optionRules });
    const fields = { ...withSecrets(context, provisioner, content.fields), ...schedule };
    // The empty home directory has a random name.
    const label = (name ?? content.label).replaceAll(posix.basename(project.recordedHome), 'home');
    return { machines: [machine.name], at: options.at, ...content, fields, label };
  });
  reportScriptReboots(context);
  return steps;
}

function withSecrets(
  { project, report }: MachineContext,
  { type, options }: Provisioner,
  fields: Step['fields'],
): Step['fields'] {
  if (!hasKey(fields)) return fields;
  const refer = (name: string): string => (type === 'ansible' ? `{{ lookup('env', '${name}') }}` : `\${${name}}`);
  const { data, env } = withKeyVariables(project, fields, refer);
  // Ansible evaluates the lookups in extra_vars.
  const expands = expandsKeys(textOf(fields['run'])) && !hasKey({ ...fields, run: null, extra_vars: null });
  const unset = Object.values(env).flatMap((source) => ('from_env' in source ? source.from_env : []));
  const remedies = [
    ...(unset.length > 0 ? [`Set ${unset.join(', ')} in your environment`] : []),
    ...(expands ? [] : ['Check that the quotes let the variable expand']),
  ];
  const message = `the step gets the value as the secret ${Object.keys(env).join(', ')}, so that it stays out of the manifest`;
  report[remedies.length > 0 ? 'behavior' : 'note']('secret', type, options.at, [message, ...remedies].join('. '));
  return { ...data, env: { ...(isMapping(data['env']) && data['env']), ...env } };
}
