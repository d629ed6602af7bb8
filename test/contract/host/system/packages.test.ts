import { chmodSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { type NeededTool, neededTools } from '../../../../src/core/spec/host-tools.ts';
import { createHostPackages } from '../../../../src/host/system/packages.ts';
import { createPrograms } from '../../../../src/host/system/exec.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

let directory = '';
beforeEach(() => {
  directory = temporaryDirectory('paddock-packages-');
});

const shares: NeededTool = { tool: 'virtiofsd', packages: ['virtiofsd', 'qemu-system-common'], purpose: 'shares' };
const tools: readonly NeededTool[] = [
  { tool: 'mcopy', packages: ['mtools'], purpose: 'mini' },
  { tool: 'qemu-img', packages: ['qemu-utils'], purpose: 'machines' },
];

function program(name: string, body: string): void {
  writeFileSync(join(directory, name), `#!/bin/sh\n${body}\n`);
  chmodSync(join(directory, name), 0o755);
}

/** A host with only the programs that the test provides. Arguments to apt are logged to a file. */
function host({ isRoot = true }: { readonly isRoot?: boolean } = {}) {
  const programs = createPrograms();
  const env = { PATH: `${directory}:/usr/bin:/bin` };
  const named = ({ executable }: { readonly executable: string }) => join(directory, executable);
  return createHostPackages({
    programs: {
      ...programs,
      run: (request) => programs.run({ ...request, executable: named(request), env: { ...request.env, ...env } }),
    },
    searchPath: directory,
    arch: 'amd64',
    platform: 'linux',
    hasFirmware: (arch) => arch === 'amd64',
    isRoot,
  });
}

const apt = (more = '') => {
  program('apt-get', `echo "$DEBIAN_FRONTEND apt-get $*" >>'${directory}/log'\n${more}`);
};
const log = () => (existsSync(join(directory, 'log')) ? readFileSync(join(directory, 'log'), 'utf8').split('\n') : []);
const options = { onLine: () => undefined, signal: new AbortController().signal };
const args = 'apt-get install -q -y --no-install-recommends mtools qemu-utils';

describe('host packages', () => {
  it('are reported as missing if their program or file is absent', () => {
    program('mcopy', '');
    writeFileSync(join(directory, 'qemu-img'), 'no program');
    const file: NeededTool = { tool: join(directory, 'absent'), packages: ['x'], purpose: 'mini' };
    expect(
      host()
        .missing([...tools, file])
        .map(({ tool }) => tool),
    ).toEqual(['qemu-img', file.tool]);
    writeFileSync(file.tool, '');
    expect(host().missing([file])).toEqual([]);
  });

  it('are installed as root after updating the package lists', async () => {
    apt();
    expect(await host().plan(tools)).toMatchObject({ value: { command: args, packages: ['mtools', 'qemu-utils'] } });
    expect(log()).toEqual([]);
    expect(await host().install(tools, options)).toMatchObject({ ok: true });
    expect(log()).toEqual(['noninteractive apt-get update -q', `noninteractive ${args}`, '']);
  });

  it('are installed with passwordless sudo, or else the command is reported', async () => {
    apt();
    const root = await host({ isRoot: false }).plan(tools);
    expect(root).toMatchObject({ failures: [{ reason: 'packages_need_root', install: args }] });
    program('sudo', '[ "$1" = -n ] || exit 9\nshift\n"$@"');
    expect(await host({ isRoot: false }).plan(tools)).toMatchObject({ value: { command: `sudo ${args}` } });
    expect(await host({ isRoot: false }).install(tools, options)).toMatchObject({ ok: true });
    expect(log()[1]).toBe(`noninteractive ${args}`);
    program('sudo', 'echo "a password is required" >&2; exit 1');
    expect(await host({ isRoot: false }).plan(tools)).toMatchObject({ failures: [{ reason: 'packages_need_root' }] });
  });

  it.each([
    [
      'dnf',
      'sudo ',
      'install -y qemu-system-aarch64-core edk2-aarch64 qemu-img openssh-clients virtiofsd iproute xz zstd ansible-core ruby',
    ],
    [
      'pacman',
      'sudo ',
      '-S --needed --noconfirm qemu-system-aarch64 edk2-aarch64 qemu-img openssh virtiofsd iproute2 xz zstd ansible-core ruby',
    ],
    ['brew', '', 'install qemu openssh xz zstd ansible ruby'],
  ])('for arm64 guests are installed with %s', async (manager, prefix, words) => {
    program(manager, `echo "$*" >>'${directory}/log'`);
    program('sudo', 'shift; "$@"');
    program('qemu-kvm', '');
    const packages = host({ isRoot: false });
    const missing = packages.missing(neededTools(packages.host(), 'root', 'arm64'));
    expect(await packages.plan(missing)).toMatchObject({ value: { command: `${prefix}${manager} ${words}` } });
    expect(await packages.install(missing, options)).toMatchObject({ ok: true });
    expect(log()).toEqual([words, '']);
  });

  it('are listed if apt is unavailable', async () => {
    const plan = await host().plan(tools);
    expect(plan).toMatchObject({ failures: [{ reason: 'packages_unmanaged', packages: ['mtools', 'qemu-utils'] }] });
  });

  it('are found under an alternative name on other releases', async () => {
    apt();
    program('apt-cache', '[ "$3" != virtiofsd ]');
    expect(await host().plan([shares])).toMatchObject({ value: { packages: ['qemu-system-common'] } });
    program('apt-cache', 'true');
    expect(await host().plan([shares])).toMatchObject({ value: { packages: ['virtiofsd'] } });
  });

  it('report the last output lines of apt if installation fails', async () => {
    apt('[ "$1" = update ] || { echo "E: no space" >&2; exit 100; }');
    const done = await host().install(tools, options);
    expect(done).toMatchObject({ failures: [{ reason: 'command_failed', command: { stderr: 'E: no space' } }] });
  });
});
