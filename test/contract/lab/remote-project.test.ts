// What a client gives to its server.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { inspect } from 'node:util';
import { expect, test } from 'vitest';
import { serveProject } from '../../../src/operations/remote/project.ts';
import { createManifestFiles } from '../../../src/host/project/manifest-files.ts';
import { createScriptFiles } from '../../../src/host/files/scripts.ts';
import { createStepHost } from '../../../src/host/provision/step-host.ts';
import { createIdentifiers } from '../../../src/host/system/clock-ids.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';

const cwd = temporaryDirectory('paddock-project-');
const manifest = `all:
  vars:
    db_password: foreign-4711
    vm_provision:
      - { name: copy, copy: app.conf, to: /etc/ }
      - { name: play, playbook: site.yml, inputs: [], env: { TOKEN: { from_env: TOKEN } } }
  hosts: { 10.10.10.10: { nodename: meta, vm_user_data: data.sh } }
`;
const files = {
  'paddock.yml': manifest,
  'other.yml': manifest,
  'app.conf': 'conf',
  'site.yml': '[]',
  'data.sh': '#!/bin/sh\n',
  private: 'key',
};
for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);

function serve(operation) {
  const layout = { home: '/nonexistent', cache: '/nonexistent' };
  const stepHost = createStepHost(null, { TOKEN: 'token', OTHER: 'other' }, layout);
  const ports = {
    manifests: createManifestFiles(Readable.from([])),
    identifiers: createIdentifiers(),
    stepHost,
    scripts: createScriptFiles(Readable.from([])),
    layout,
  };
  const lab = { environment: { cwd }, record: { server: 'server' } };
  const { functions } = serveProject({ lab, ports, operation, request: {}, acceptAccess: async () => ({ ok: true }) });
  const load = (file, savedText = null) => functions.loadManifest({ file, savedText, serverHome: '/home/server' });
  return { ...functions, load };
}

test('the answers for up hold the named files and secrets, but no foreign variable', async () => {
  const client = serve('up');
  const answers = [await client.load(null), await client.loadProvisioning({}), await client.readPlaybookInputs()];
  expect(answers).toMatchObject([{ ok: true }, { ok: true }, { ok: true }]);
  expect(answers[0].value.userData.size).toBe(1);
  expect(inspect(answers, { depth: null, maxStringLength: null })).not.toContain('foreign-4711');
  expect(await client.readSecret({ fromEnv: 'TOKEN' })).toMatchObject({ value: 'token' });
  const packed = await client.pack({ subject: 'step copy', path: join(cwd, 'app.conf'), source: 'file', excluded: [] });
  expect([packed.value, String((await client.readPayload('step copy')).value)]).toEqual([4, 'conf']);
});

const playbook = { hosts: [], peers: [], arguments: [join(cwd, 'site.yml')], variables: {}, timeoutSeconds: 1 };

test.each([
  ['another variable', (client) => client.readSecret({ fromEnv: 'OTHER' })],
  ['another file as a secret', (client) => client.readSecret({ fromFile: 'private' })],
  [
    'another file',
    (client) => client.pack({ subject: 'step copy', path: join(cwd, 'private'), source: 'file', excluded: [] }),
  ],
  ['the data of another step', (client) => client.readPayload('step play')],
  ['the project', (client) => client.pack({ subject: 'step copy', path: cwd, source: 'project', excluded: [] })],
  [
    'the size of the project',
    (client) => client.checkSize({ subject: 'step copy', path: cwd, source: 'project', excluded: [] }),
  ],
  ['facts of another host', (client) => client.runPlaybook(0, { ...playbook, peers: ['localhost'] })],
  ['another playbook', (client) => client.runPlaybook(0, { ...playbook, arguments: [join(cwd, 'other.yml')] })],
  ['another option', (client) => client.runPlaybook(0, { ...playbook, arguments: ['-vvv', ...playbook.arguments] })],
  ['other arguments', (client) => client.runPlaybook(0, { ...playbook, stepArguments: ['-vvv'] })],
  ['added arguments', (client) => client.runPlaybook(0, { ...playbook, addedArguments: ['-vvv'] })],
  ['the terminal', (client) => client.runPlaybook(0, { ...playbook, terminal: { secrets: [] } })],
  ['other roles', (client) => client.runPlaybook(0, { ...playbook, galaxy: ['install', 'other'] })],
  ['other variables', (client) => client.runPlaybook(0, { ...playbook, extraVars: 'a: 1' })],
  ['another environment', (client) => client.runPlaybook(0, { ...playbook, variables: { PATH: '/tmp' } })],
  ['a script', (client) => client.readScript()],
  ['the standard input', (client) => client.load('-')],
])('a request for %s is refused', async (_name, request) => {
  const client = serve('up');
  await client.load(null);
  await client.loadProvisioning({});
  await expect(async () => request(client)).rejects.toThrow('which the command does not use');
});

test.each([
  ['status', null, null],
  ['up', 'other.yml', null],
  ['up', null, manifest],
])(
  "for %s, the files of a manifest that is not the user's stay on the client: %s",
  async (operation, file, savedText) => {
    const client = serve(operation);
    expect((await client.load(file, savedText)).value.userData.size).toBe(0);
    await expect(client.loadProvisioning({})).rejects.toThrow('which the command does not use');
  },
);
