import { copyFileSync, linkSync, mkdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import type { VmTarget } from '../../../../src/ports/backend.ts';
import type { OpenFile, Processes } from '../../../../src/ports/host.ts';
import { findReplacedDisks } from '../../../../src/backends/qemu/process/observe.ts';
import { createFakeProcesses, fakeIdentity } from '../../../fakes/fake-processes.ts';
import { temporaryHome } from '../../../fakes/temporary-home.ts';

let root: string;
let data: string;
let open: readonly OpenFile[];

const opened = (path: string): OpenFile => {
  const { dev, ino } = statSync(path, { bigint: true });
  return { path, dev, ino };
};

function made(): void {
  const home = temporaryHome();
  root = join(home, 'nodes/meta-1/root.qcow2');
  data = join(home, 'disks/a.qcow2');
  for (const file of [root, data]) {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, 'bytes');
  }
  open = [root, data].map(opened);
}

function ask(recorded: 'recorded' | 'stopped on record', files: readonly string[] | null = [root, data]) {
  const words = [root, data].map((filename) => JSON.stringify({ file: { filename } }));
  const vm = { ...fakeIdentity(7), executable: '/usr/bin/qemu-system-x86_64' };
  const seen = { kind: 'present' as const, identity: vm, argv: [vm.executable, '-uuid', 'u', ...words] };
  const processes: Processes = {
    ...createFakeProcesses(),
    inspect: () => seen,
    findByArguments: () => [seen],
    openFiles: () => open,
  };
  const process = recorded === 'recorded' ? vm : null;
  return findReplacedDisks(
    { uuid: 'u', name: 'meta', rootDisk: root, process } as unknown as VmTarget,
    files,
    processes,
  );
}

test.each(['recorded', 'stopped on record'] as const)(
  'lists only the disks deleted, moved or replaced while a VM is %s',
  (recorded) => {
    made();
    expect(ask(recorded)).toEqual([]);
    renameSync(data, `${data}.orig`);
    expect(ask(recorded)).toEqual([data]);
    copyFileSync(`${data}.orig`, data);
    expect(ask(recorded)).toEqual([data]);
    rmSync(data);
    linkSync(`${data}.orig`, data);
    expect(ask(recorded)).toEqual([]);
    rmSync(root);
    expect(ask(recorded)).toEqual([root]);
    expect(ask(recorded, null)).toEqual([root]);
  },
);

test('reports nothing if a VM has not opened its disks or cannot be inspected', () => {
  made();
  rmSync(data);
  open = [];
  expect(ask('recorded')).toEqual([]);
});
