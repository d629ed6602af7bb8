// Without a terminal, a command that asks for confirmation suggests the same request with `--yes`.
import { afterEach, describe, expect, test, vi } from 'vitest';
import * as hostsFile from '../../../src/operations/access/hosts-file.ts';
import * as hostNetwork from '../../../src/operations/network/host-network.ts';
import * as calls from '../../../src/operations/finish-call.ts';
import * as contexts from '../../../src/operations/open-context.ts';
import * as owners from '../../../src/lab/owner.ts';
import { commands } from '../../../src/cli/command-table.ts';
import { parseCommandLine } from '../../../src/cli/parse.ts';
import { ok } from '../../../src/core/errors/result.ts';
import { evaluateEvidence } from '../../../src/core/recovery/evidence.ts';
import { modelPackages } from '../../fakes/model-packages.ts';
import { modelPorts } from '../../fakes/model-ports.ts';
import { byTier } from '../../setup/tiers.ts';
import { lab, twoNodes } from '../engine/lab.ts';
import { contextOf, type ModelCli } from './model-cli.ts';
import { createTestDirectory, runInProcess } from './run-in-process.ts';
import { savedLab, succeed } from './snapshot-lab.ts';

/** Arguments with which a command reaches its prompt. `BACKUP` stands for the snapshot that `disk restore` has taken. */
interface Form {
  readonly args: string;
  readonly before?: readonly string[];
  /** Returns the lab, if it is another. */
  readonly prepare?: (cli: ModelCli) => ModelCli | undefined;
}

const hostChange = (planners: object, planner: string): Form[] => [
  {
    args: '',
    prepare({ ports }) {
      vi.spyOn(planners, planner).mockResolvedValue(ok({ plan: ['true'], script: 'true', warnings: [] }));
      const opened = { lab: { name: null, home: '/lab' }, ports: withoutTerminal(ports), shell: null };
      vi.spyOn(owners, 'openAsOwner').mockResolvedValue(ok(opened));
    },
  },
];

const forms: Record<string, readonly Form[]> = {
  up: [{ args: '--reset-corrupt-disks', before: ['stop meta'] }],
  recreate: [{ args: '' }, { args: 'meta' }],
  destroy: [{ args: '' }, { args: 'meta' }],
  purge: [{ args: '' }],
  unprotect: [{ args: 'meta --disk /data' }],
  'snapshot restore': [{ args: 'base' }, { args: 'base meta' }],
  'snapshot delete': [{ args: 'base' }],
  'disk restore': [{ args: 'meta /data base', before: ['stop meta'] }],
  'disk import': [{ args: 'meta /data /work/disk.qcow2', before: ['stop meta'] }],
  'disk delete': [{ args: 'meta /data', before: ['destroy meta --yes'] }],
  'disk delete-snapshot': [{ args: 'meta /data BACKUP', before: ['stop meta', 'disk restore meta /data base --yes'] }],
  recover: [
    { args: '--accept meta', prepare: moveToAnotherMachine },
    { args: '--adopt', prepare: loseState },
  ],
  setup: [
    { args: '', prepare: (cli) => ({ ...cli, ports: { ...cli.ports, packages: modelPackages(['qemu-img']) } }) },
    {
      args: '',
      prepare(cli) {
        cli.manifests.set('paddock.yml', 'all: { vars: { vm_arch: arm64 }, hosts: { 10.10.10.10: { nodename: a } } }');
        return { ...cli, ports: { ...cli.ports, packages: modelPackages(['qemu-img']) } };
      },
    },
  ],
  'hosts install': hostChange(hostsFile, 'planHostsInstall'),
  'hosts uninstall': hostChange(hostsFile, 'planHostsUninstall'),
  'network connect': hostChange(hostNetwork, 'planConnect'),
  'network disconnect': hostChange(hostNetwork, 'planDisconnect'),
  'network install': hostChange(hostNetwork, 'planBridgeInstall'),
  'network uninstall': hostChange(hostNetwork, 'planBridgeUninstall'),
};

/** `HASH` stands for the hash of the command's plan. */
const values = {
  '--file': 'other.yml',
  '--image': 'd12',
  '--expect-plan': 'HASH',
  '--parallel': '3',
  '--disk': '/data',
  '--arch': 'arm64',
  '--user': 'root',
};

/** These ask only about access to the host, so sequence/host-access checks their suggestions. */
const applying = ['provision', 'reload', 'resize'];
const asking = commands.filter(({ name, fields }) => 'yes' in fields && !applying.includes(name));

afterEach(() => vi.restoreAllMocks());

test('every command that asks for confirmation has a form', () => {
  expect(Object.keys(forms).sort()).toEqual(asking.map(({ name }) => name).sort());
});

const tested = byTier({ quick: asking.filter(({ name }) => name === 'snapshot restore'), release: asking });

describe.each(tested)('$name', ({ name, options }) => {
  // A dry run does not ask, and `up` resets no disk in a new copy or without waiting for the guest.
  // `purge --missing` needs a registry of labs, so sequence/all-labs checks its suggestion.
  const added = options
    .map(({ flags }) => /(--[\w-]+)( <)?/u.exec(flags))
    .filter(([, flag]) => !['--yes', '--dry-run', '--missing'].includes(flag))
    .filter(([, flag]) => name !== 'up' || !['--no-wait', '--from'].includes(flag))
    .map(([, flag, takesValue]) => (takesValue ? `${flag} ${values[flag] ?? 'VALUE'}` : flag));

  const cases = byTier({ quick: ['--disk-only'], release: ['', '--home /absent', ...added] });

  test.each(cases)('with %j suggests the same request', async (option) => {
    let prompts = 0;
    for (const form of forms[name]) {
      const { line, answer } = await runWithoutTerminal(name, form, option);
      // The option conflicts with this form.
      if (answer.reason === 'usage_error') continue;
      prompts += 1;
      expect(answer, line).toMatchObject({ reason: 'confirmation_required', next: [expect.any(String)] });
      expect(requestOf(answer.next[0]), answer.next[0]).toEqual(requestOf(`paddock ${line} --yes`));
    }
    expect(prompts).toBeGreaterThan(0);
  });
});

test("a change to the host keeps the name of another user's lab", async () => {
  const [form] = forms['network connect'];
  const { answer } = await runWithoutTerminal('network connect', form, '--lab web');
  expect(answer.next).toEqual(['paddock --lab web network connect --yes']);
});

async function runWithoutTerminal(name: string, form: Form, option: string) {
  const saved = await savedLab();
  saved.manifests.set('other.yml', twoNodes);
  for (const line of form.before ?? []) await succeed(saved, line);
  let line = `${name} ${form.args} ${option}`;
  if (line.includes('BACKUP'))
    line = line.replace(
      'BACKUP',
      /paddock-[a-z-]+-\d{8}T\d{6}Z/u.exec(JSON.stringify(await succeed(saved, 'disk list')))[0],
    );
  if (line.includes('HASH')) {
    const preview = { up: 'plan', recreate: `plan ${form.args}` }[name] ?? `${name} --dry-run ${form.args}`;
    const { planHash } = await succeed(saved, preview);
    line = line.replace('HASH', planHash);
  }
  const cli = form.prepare?.(saved) ?? saved;
  const context = contextOf({ ...cli, ports: withoutTerminal(cli.ports) });
  vi.spyOn(contexts, 'openContext').mockImplementation((_choice, environment) => ({ ...context, environment }));
  vi.spyOn(calls, 'finishCall').mockResolvedValue([]);
  const { stdout } = await runInProcess(['--json', ...wordsOf(line)], createTestDirectory(), {
    env: { PADDOCK_HOME: undefined },
  });
  return { line, answer: JSON.parse(stdout) };
}

function requestOf(line: string) {
  const { command, input, global } = parseCommandLine(wordsOf(line).slice(1), commands);
  // `destroy --purge` is another spelling of `purge`.
  const { purge, ...options } = input.options;
  return { name: purge ? 'purge' : command.name, arguments: input.arguments, options, global };
}

const wordsOf = (line: string) => line.split(' ').filter((word) => word !== '');

function withoutTerminal(ports: ModelCli['ports']) {
  return { ...ports, approver: { confirm: async () => ({ kind: 'no_terminal' }) } };
}

function moveToAnotherMachine(cli: ModelCli): ModelCli {
  const unseen = { qmp: 'no_listener', qmpDetail: '', paused: false, search: { kind: 'none' }, imageLock: 'free' };
  const observe = async () => evaluateEvidence({ ...unseen, recorded: { kind: 'other_machine' } });
  return { ...cli, ports: { ...cli.ports, hypervisor: { ...cli.ports.hypervisor, observe } } };
}

function loseState(cli: ModelCli): ModelCli {
  const { store } = lab();
  return { ...cli, store, ports: modelPorts(cli.host, { store }) };
}
