// `export` and `import`, which move a lab to another user or host as one file.
import { operations } from '../../api/operations.ts';
import { displaySize } from '../../core/base/text.ts';
import { ok, type Result, usageError } from '../../core/errors/result.ts';
import { importOutcome } from '../../ui/archive.ts';
import { success } from '../../ui/outcomes.ts';
import { type Command, type Invocation, suggestionContext } from '../command.ts';
import { flag, parallelLimit, resolvePath, stepParallelOption, textOption } from '../options.ts';

const exportCommand: Command = {
  name: 'export',
  summary: "Write the lab's disks and node definitions to an archive",
  details:
    'Pauses running nodes for a moment, and gives the lab a new control key. The archive contains everything that is on the disks.',
  arguments: [{ name: 'file', required: true, variadic: false, description: 'Archive to create' }],
  options: [
    { flags: '--snapshot <name>', description: 'Export this snapshot instead of the current disks' },
    { flags: '--omit-retained', description: 'Export a lab that has retained disks, without those disks' },
    stepParallelOption,
  ],
  examples: ['paddock export lab.tar.gz', 'paddock export lab.tar.gz --snapshot installed'],
  showsProgress: true,
  async run(invocation) {
    const shared = sharedRequest(invocation);
    if (!shared.ok) return shared;
    const snapshot = textOption(invocation, 'snapshot');
    const omitRetained = flag(invocation, 'omitRetained');
    const exported = await operations.export({ ...shared.value, snapshot, omitRetained }, invocation);
    if (!exported.ok) return exported;
    const { nodes, file, sizeBytes, omittedShares } = exported.value;
    const omitted = omittedShares.map(({ node, guest }) => `${node}: the share at ${guest} is not included`);
    const summary = `exported ${nodes.join(', ')} to ${file} (${displaySize(sizeBytes)})`;
    return success({ json: exported.value, text: [...omitted, summary].join('\n') });
  },
};

const importCommand: Command = {
  name: 'import',
  summary: 'Create a lab from an archive and start it',
  details: 'Name the new lab with --lab. It needs no manifest and no image, and gets its own keys and host ports.',
  arguments: [{ name: 'file', required: true, variadic: false, description: 'Archive that export wrote' }],
  options: [
    { flags: '--no-start', description: 'Leave the nodes stopped' },
    { flags: '--no-internet', description: 'Set vm_internet: false on every node before its first boot' },
    { flags: '--bridge', description: "Keep the archive's vm_network: bridge" },
    stepParallelOption,
  ],
  examples: ['paddock import lab.tar.gz --lab demo', 'paddock import lab.tar.gz --lab demo --no-internet'],
  showsProgress: true,
  async run(invocation) {
    const shared = sharedRequest(invocation);
    if (!shared.ok) return shared;
    const request = {
      ...shared.value,
      start: invocation.options['start'] !== false,
      bridge: flag(invocation, 'bridge'),
      internet: invocation.options['internet'] !== false,
    };
    const imported = await operations.import(request, invocation);
    return imported.ok ? importOutcome(imported.value, suggestionContext(invocation)) : imported;
  },
};

export const archiveCommands: readonly Command[] = [exportCommand, importCommand];

function sharedRequest(
  invocation: Invocation,
): Result<{ readonly file: string; readonly parallel: number | undefined }> {
  const [path = ''] = invocation.arguments;
  if (path === '' || path === '-') return usageError('specify the path of the archive; it cannot be stdin or stdout');
  const file = resolvePath(invocation, path);
  if (!file.ok) return file;
  const parallel = parallelLimit(invocation);
  return parallel.ok ? ok({ file: file.value, parallel: parallel.value }) : parallel;
}
