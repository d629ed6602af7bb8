// The operations that check and prepare the host, and the command for shell completion.
import { timeoutProblem } from '../../core/provision/timeout.ts';
import { clientQuery, defineOperation, flag, hostChange, internal, required, sharedQuery, text } from '../define.ts';
import { archOf, dryRunOf, file, image, yes } from '../fields.ts';

export const shells = ['bash', 'zsh', 'fish'] as const;

const bootCheck = {
  /** True without a value. */
  boot: {
    ...internal<string | boolean>(false),
    value: '[image]',
    selects: 'doctor --boot',
    description: "Test a lab of this image (default: the project's image, or that of init)",
  },
  timeout: text('time', 'With --boot, the time limit of each boot, such as 30m (default: vm_boot_timeout)'),
};

export const hostSpecs = {
  doctor: defineOperation(sharedQuery, {
    lab: 'unused',
    summary: 'Check the host and suggest fixes',
    details:
      'With --boot, also creates, tests and destroys a temporary lab. Only the image is kept. If a killed check left its lab, any later doctor removes it.',
    options: bootCheck,
    rules: [
      ({ timeout }) => timeoutProblem(timeout),
      ({ boot, timeout }) => boot === false && timeout !== null && '--timeout requires --boot',
    ],
    examples: ['paddock doctor', 'paddock doctor --boot', 'paddock doctor --boot el9 --json'],
    showsProgress: true,
  }),
  // Its temporary lab is in no registry.
  'doctor --boot': defineOperation(hostChange, { updatesRegistry: false, options: bootCheck }),
  setup: defineOperation(hostChange, {
    manifest: 'definitions',
    summary: 'Install missing host packages',
    details:
      'Includes the tools that the project needs, such as Ansible for a playbook step and Ruby for a Vagrantfile. Asks for confirmation, then runs apt, dnf, pacman or Homebrew, with sudo if needed. If that is not possible, prints the command to run.',
    options: {
      file,
      image,
      yes,
      dryRun: dryRunOf('Show the missing tools and the install command'),
      arch: archOf('Also install the emulator and firmware for amd64 or arm64 (default: vm_arch)'),
      all: flag('Also install the tools for `image build debian`'),
    },
    examples: ['paddock setup --dry-run', 'paddock setup --yes'],
  }),
  completion: defineOperation(clientQuery, {
    lab: 'unused',
    summary: 'Print a shell completion script',
    arguments: {
      shell: required(
        text('shell', `One of ${shells.join(', ')}. The scripts pass labs or images to list those names`, {
          choices: shells,
        }),
      ),
    },
    examples: ['paddock completion bash', 'paddock completion fish'],
  }),
};
