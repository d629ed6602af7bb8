import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { writeProject } from '../../../lab/provision/ansible-project.ts';
import { runPlaybookStep } from './playbook-step.ts';
import { say, usualPath } from './rehearsal.ts';

test.each(['host', 'control'])('a play on the %s does not see a hidden node', async (place) => {
  const root = temporaryDirectory('paddock-hidden-');
  const step = { name: 'site', hosts: '!b:!c', playbook: 'site.yml', args: ['-i', 'hosts'], run_on: place };
  const hosts = { a: { vm_address: '10.10.10.10' }, b: { vm_address: '10.10.10.11', vm_hidden: true } };
  const children = { services: { hosts: { c: { vm_address: '10.10.10.12' } }, vars: { vm_hidden: true } } };
  const seen = say('{{ groups.all | join }} {{ groups.ungrouped | join }} {{ "b" in hostvars }}');
  writeProject(`${root}/project`, {
    'paddock.yml': { all: { vars: { vm_provision: [step] }, hosts, children } },
    hosts: 'a',
    'site.yml': [{ hosts: 'all', gather_facts: false, tasks: [seen, { meta: 'refresh_inventory' }, seen] }],
  });
  const { status, output } = await runPlaybookStep(root, { path: usualPath() });
  expect([status, output.match(/(?<="said )[^"]*/gu)], output).toEqual([0, ['a a False', 'a a False']]);
});
