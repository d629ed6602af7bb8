import { execFileSync } from 'node:child_process';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { stringify } from 'yaml';
import { readText } from '../../../unit/core/manifest/resolve-text.ts';
import { isRelease, seed } from '../../../setup/sampling.ts';
import { deploymentIn, directoryWith } from './read-directory.ts';

// Ansible starts slowly, so each run reads many inventories with disjoint names. They share the variables of the
// implicit groups and one directory of vars files.
const batchSize = 30;

const sometimes = (arbitrary) => fc.oneof(fc.constant(undefined), fc.constant(undefined), arbitrary);
const size = fc.integer({ min: 10, max: 60 });
const vars = fc.record({
  vm_cpu: sometimes(size),
  vm_mem: sometimes(size.map((value) => value * 128)),
  vm_disk: sometimes(size),
  vm_protect: sometimes(fc.boolean()),
  foreign: sometimes(fc.constant('{{ undefined_name }}')),
});
const layouts = [
  [],
  [],
  [''],
  ['.yml', '.yaml'],
  ['.json'],
  ['.yml', '/a.yml', '/B', '/c/d.yaml', '/z.md', '/z~', '/.e'],
];
const varsFiles = fc
  .constantFrom(...layouts)
  .chain((names) => fc.tuple(...names.map((name) => fc.tuple(fc.constant(name), vars))));
const members = fc.array(fc.tuple(fc.nat(4), fc.option(vars, { freq: 2 })), { maxLength: 2 });
const group = fc.record({
  prefix: fc.constantFrom('db', 'Web', '_old', 'x-'),
  parents: fc.array(fc.nat(4), { maxLength: 2 }),
  priority: sometimes(fc.nat(3)),
  isNested: fc.boolean(),
  members,
  vars,
  varsFiles,
});
const inventory = fc.record({
  groups: fc.array(group, { maxLength: 5 }),
  all: members,
  ungrouped: members,
  hostFiles: fc.tuple(varsFiles, varsFiles, varsFiles),
  skip: fc.boolean(),
});
const implicitGroups = fc.record({ all: vars, ungrouped: vars, allFiles: varsFiles, ungroupedFiles: varsFiles });

function filesOf(base, entries) {
  return Object.fromEntries(
    entries.map(([suffix, values]) => [base + suffix, (suffix === '.json' ? JSON.stringify : stringify)(values)]),
  );
}

function render(model, id, shared) {
  const net = `10.9.${id}`;
  const keys = [`${net}.2`, `${net}.12`, `App_1.lab${id}`, `${net}.[10:14:2]`, `nas[08:10]-[a:b].lab${id}:2222`];
  const required = [null, null, { ansible_host: `${net}.30`, vm_skip: model.skip }, null, { vm_skip: true }];
  const hosts = (list) =>
    Object.fromEntries(
      list.map(([index, own]) => [keys[index], own ? { ...own, ...required[index] } : required[index]]),
    );
  const root = {
    all: { vars: shared.all, hosts: { [`${net}.99`]: null, ...hosts(model.all) }, children: {} },
    ungrouped: { vars: shared.ungrouped, hosts: hosts(model.ungrouped) },
  };
  const files = Object.assign(
    {},
    ...model.hostFiles.map((entries, index) => filesOf(`host_vars/${keys[index]}`, entries)),
  );
  const bodies = [];
  for (const [index, each] of model.groups.entries()) {
    const name = `${each.prefix}${id}_${index}`;
    const body = {
      hosts: each.members.length === 0 ? keys[0] : hosts(each.members),
      vars: { ...each.vars, ansible_group_priority: each.priority },
      children: {},
    };
    const parents = each.parents.flatMap((parent) => bodies[parent] ?? []);
    for (const parent of parents) parent.children[name] = null;
    (each.isNested ? (parents[0] ?? root.all).children : root)[name] = body;
    bodies.push(body);
    Object.assign(files, filesOf(`group_vars/${name}`, each.varsFiles));
  }
  return { id, root, file: `lab${id}.yml`, text: stringify(root), files };
}

function isAmbiguous(text) {
  const result = readText(text);
  return !result.ok && result.failures.every(({ reason }) => reason === 'group_conflict');
}

function combine(roots) {
  const merged = (pick) => Object.assign({}, ...roots.map(pick));
  const root = merged((each) => each);
  return {
    ...root,
    all: { ...root.all, hosts: merged(({ all }) => all.hosts), children: merged(({ all }) => all.children) },
    ungrouped: { ...root.ungrouped, hosts: merged(({ ungrouped }) => ungrouped.hosts) },
  };
}

function ansibleHosts(cwd) {
  const output = execFileSync('ansible-inventory', ['--list', '-i', 'batch.yml'], {
    cwd,
    env: { PATH: process.env.PATH, HOME: cwd, LC_ALL: 'C.UTF-8', ANSIBLE_INVENTORY_ANY_UNPARSED_IS_FAILED: '1' },
    stdio: ['ignore', 'pipe', 'pipe'],
    encoding: 'utf8',
  });
  const { _meta, ...groups } = JSON.parse(output);
  return Object.values(groups).flatMap(({ hosts = [] }) => hosts.map((key) => [key, _meta.hostvars[key] ?? {}]));
}

test.each((isRelease ? [0, 1, 2, 3] : [0]).map((offset) => seed + offset))(
  'hosts and variables agree with ansible-inventory (seed %i)',
  async (batchSeed) => {
    const [shared] = fc.sample(implicitGroups, { seed: batchSeed, numRuns: 1 });
    const labs = fc
      .sample(inventory, { seed: batchSeed, numRuns: 3 * batchSize })
      .map((model, id) => render(model, id, shared))
      .filter(({ text }) => !isAmbiguous(text))
      .slice(0, batchSize);
    expect(labs).toHaveLength(batchSize);
    const cwd = directoryWith(
      Object.assign(
        { 'batch.yml': stringify(combine(labs.map(({ root }) => root))) },
        filesOf('group_vars/all', shared.allFiles),
        filesOf('group_vars/ungrouped', shared.ungroupedFiles),
        ...labs.map(({ file, text, files }) => ({ [file]: text, ...files })),
      ),
    );
    const listed = ansibleHosts(cwd);

    for (const { id, file, text } of labs) {
      const expected = listed
        .filter(([key]) => key.startsWith(`10.9.${id}.`) || key.endsWith(`.lab${id}`))
        .map(([key, { ansible_host = key, vm_cpu = 2, vm_mem = 4096, vm_disk = 64, vm_protect = false, vm_skip }]) => [
          key,
          vm_skip ? 'skipped' : [ansible_host, vm_cpu, vm_mem * 2 ** 20, vm_disk * 2 ** 30, vm_protect],
        ]);
      const { nodes, skipped } = await deploymentIn(cwd, { file });
      const actual = [
        ...nodes.map(({ hostKey, spec, protect }) => [
          hostKey,
          [spec.address, spec.cpus, spec.memoryBytes, spec.rootDiskBytes, protect],
        ]),
        ...skipped.map(({ hostKey }) => [hostKey, 'skipped']),
      ];
      expect(Object.fromEntries(actual), text).toEqual(Object.fromEntries(expected));
    }
  },
);
