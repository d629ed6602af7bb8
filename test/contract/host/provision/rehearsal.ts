// Runs the user's own command with real Ansible and a `vm_ansible`. A stand-in for ssh runs the commands of the node `a` here.
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { gatewayAddress } from '../../../../src/core/network/gateway.ts';
import { createStepHost } from '../../../../src/host/provision/step-host.ts';
import { createPrograms } from '../../../../src/host/system/exec.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import {
  allAnsibleVersions,
  ansibleEnvironment,
  ansibleScripts,
  mitogenEnvironment,
  writeProject,
} from '../../../lab/provision/ansible-project.ts';
import { isRelease } from '../../../setup/sampling.ts';
import { byTier } from '../../../setup/tiers.ts';
import { valueOf } from '../../../unit/engine/lab.ts';

/** Most cases run one Ansible: the oldest in the quick tier, and the newest in the release tier. */
export const usualVersion = byTier({ quick: 'installed', release: 'unstable' });
export const usualPath = () => (isRelease ? ansibleEnvironment(usualVersion).PATH : process.env.PATH);
/** For the cases that depend on the internals of a version. */
export const versions = byTier({ quick: ['installed'], release: allAnsibleVersions });
export const versionsAndMitogen = isRelease ? [...versions, 'mitogen'] : versions;

const ssh = `#!/bin/sh
case " $* " in
  *' -G '*) exit 0 ;;
  *' -v '*) echo 'debug1: Remote protocol version 2.0, remote software version OpenSSH_9.2' >&2 ;;
esac
while [ "$1" != -- ]; do shift; done
export ROUTE="$2"
shift 2
exec sh -c "$*"
`;

/** The quick tier has neither ansible.posix nor rsync. The stand-in passes the same arguments, and runs only ssh. */
const posix = {
  'action/synchronize.py': `from ansible.plugins.action import ActionBase
class ActionModule(ActionBase):
    def run(self, tmp=None, task_vars=None):
        if self._connection.transport != 'local':
            self._connection = self._shared_loader_obj.connection_loader.get('local', self._play_context, '/dev/null')
        arguments = dict(self._task.args, _local_rsync_path='rsync')
        side = 'src' if arguments.get('mode') == 'pull' else 'dest'
        if ':' not in arguments[side]:
            arguments[side] = task_vars['ansible_host'] + ':' + arguments[side]
        return self._execute_module('ansible.posix.synchronize', module_args=arguments, task_vars=task_vars)
`,
  'modules/synchronize': '#!/bin/sh\n. "$1"; ssh "${dest%%:*}" cp "$src" "${dest#*:}" && echo {}',
};

export function openComputer(version = usualVersion) {
  const root = temporaryDirectory('paddock-rehearsal-');
  const [project, home, temporary] = ['project', 'home', 'tmp'].map((name) => join(root, name));
  for (const directory of [project, home, temporary]) mkdirSync(directory);
  writeProject(root, {
    'bin/ssh': ssh,
    'bin/sudo': '#!/bin/sh\ntouch "$HOME/used-sudo"; exit 1',
    'project/hosts': 'a',
  });
  writeProject(join(root, 'ansible_collections/ansible/posix/plugins'), posix);
  let selection = { PATH: process.env.PATH, ANSIBLE_COLLECTIONS_PATH: root };
  if (isRelease) selection = version === 'mitogen' ? mitogenEnvironment() : ansibleEnvironment(version);
  const env = {
    ...{ ...selection, PATH: `${root}/bin:${selection.PATH}`, HOME: home, TMPDIR: temporary },
    ...{ ANSIBLE_PIPELINING: '1', ANSIBLE_SSH_TRANSFER_METHOD: 'piped', ANSIBLE_REMOTE_TMP: `${root}/remote` },
    ANSIBLE_ASYNC_DIR: `${root}/async`,
    ANSIBLE_PYTHON_INTERPRETER: '/usr/bin/python3',
  };

  /** `policy` is the `vm_ansible`. Returns the plugin's report as it wrote it. */
  async function run(
    policy,
    {
      args = [],
      inventories = ['hosts'],
      internet = false,
      lab = 'lab',
      variables = {},
      secrets,
      guestsReady,
      serverAddresses,
    } = {},
  ) {
    const layout = {
      home: join(root, lab),
      cache: join(root, 'cache'),
      runtimeDirectories: [],
      absolute: (path) => join(root, lab, path),
    };
    const onTerminal = secrets && { PADDOCK_SECRETS: JSON.stringify(secrets) };
    let output = '';
    const ended = await createStepHost(
      createPrograms(),
      { ...env, ...variables, ...onTerminal },
      layout,
      ansibleScripts,
    ).runAnsible({
      ...{
        program: 'ansible-playbook',
        arguments: [...inventories.map((name) => `-i${name}`), 'site.yml', ...args],
        cwd: project,
      },
      ...{ blockedHosts: [], inventories: [], facts: { nodes: [] }, signal: new AbortController().signal },
      hosts: [
        { hostKey: 'a', address: '10.10.10.10', serverAddresses, connection: { uuid: 'a', user: 'dba', port: 2200 } },
      ],
      inventory: { directory: project, path: null, text: 'all: { hosts: { a: {} } }' },
      guestsReady,
      policy: policy && { ...policy, internet: [['a', internet]] },
      output: async ({ text }) => void (output += text),
    });
    const { exitCode, report } = valueOf(ended);
    const lines = (report.match(/(?<=^paddock-report: ).*/gmu) ?? []).map((line) => JSON.parse(line));
    const said = output.match(/(?<="said )[^"]*/gu) ?? [];
    return { exitCode, output, said, report, reported: (kind) => lines.filter((line) => line.kind === kind) };
  }

  const write = (tasks, files = {}, play = {}) =>
    writeProject(project, { 'site.yml': [{ hosts: 'a', gather_facts: false, tasks, ...play }], ...files });
  return { root, project, home, temporary, run, write };
}

export const say = (text, keywords = {}) => ({ debug: { msg: `said ${text}` }, ...keywords });

/** Three web servers: one that `internet` allows, one that it refuses, and one on the address of the host `other`. */
export async function openListeners(body = 'contents') {
  const requests = [];
  let resets = 0;
  const listen = async (address) => {
    const server = createServer(({ url }, response) => {
      if (url.endsWith('/after-a-reset') && resets++ === 0) return void response.destroy();
      const location = /^\/redirect\?(.*)/u.exec(url)?.[1];
      if (location === undefined && !url.startsWith('/file')) requests.push(url);
      response.writeHead(location === undefined ? 200 : 302, location === undefined ? {} : { location }).end(body);
    }).listen(0, address);
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    return `http://${address}:${server.address().port}`;
  };
  const [allowed, refused, server] = await Promise.all(['127.0.0.1', '127.0.0.1', '127.0.0.2'].map(listen));
  return { allowed, refused, server, requests, internet: [`${gatewayAddress}:${new URL(allowed).port}`, '0.0.0.0/0'] };
}
