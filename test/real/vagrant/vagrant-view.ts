// What `vagrant up` would build, according to the installed Vagrant and Ansible.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { checkout } from '../../lab/checkout.ts';

export type Provider = 'virtualbox' | 'libvirt';

/** The output of `describe.rb`. */
export interface Machine {
  readonly name: string;
  readonly autostart: boolean;
  readonly hostname: string | null;
  readonly cpus: number | null;
  readonly memoryMiB: number | null;
  readonly disks: readonly { readonly primary: boolean; readonly bytes: number }[];
  /** In the order of the interfaces, from eth1. */
  readonly networks: readonly Network[];
  readonly forwards: readonly {
    readonly id: string;
    readonly protocol: string;
    readonly hostIp: string | null;
    readonly host: number;
    readonly guest: number;
  }[];
  readonly folders: readonly {
    readonly host: string;
    readonly guest: string;
    readonly type: string | null;
    readonly readonly: boolean;
  }[];
  readonly provisioners: readonly Provisioner[];
}

export interface Network {
  readonly public: boolean;
  /** The name of an internal network. */
  readonly segment: string | null;
  readonly dhcp: boolean;
  readonly configured: boolean;
  readonly ip: string | null;
  readonly prefix: number | null;
}

export type Provisioner = { readonly run: 'once' | 'always' | 'never' } & (
  | {
      readonly type: 'shell';
      readonly inline: string | null;
      readonly path: string | null;
      /** As Vagrant appends them to the command line. */
      readonly args: string;
      readonly env: Readonly<Record<string, string>>;
      readonly privileged: boolean;
      readonly reboot: boolean;
    }
  | { readonly type: 'file'; readonly source: string; readonly destination: string }
  | Playbook
);

export interface Playbook {
  readonly type: 'ansible' | 'ansible_local';
  readonly playbook: string;
  readonly become: boolean;
  readonly limit: string;
  readonly inventoryPath: string | null;
  /** The generated inventory, in INI format. */
  readonly inventory: string;
}

/** Loads a Vagrantfile with Debian's Vagrant. `enter` is the command prefix of a network namespace. */
export function loadMachines(vagrantfile: string, provider: Provider, enter: readonly string[]): readonly Machine[] {
  const home = temporaryDirectory('paddock-vagrant-');
  const describe = join(checkout, 'test/real/vagrant/describe.rb');
  const [program = '', ...args] = [...enter, '/usr/bin/ruby', describe, vagrantfile, provider];
  return JSON.parse(run(program, args, { HOME: home, VAGRANT_HOME: join(home, '.vagrant.d') })) as Machine[];
}

/** The hosts that Ansible selects for a playbook, sorted. */
export function playbookHosts(playbook: Playbook): string[] {
  const listing = runAnsible('ansible', playbook.inventory, ['all', '--list-hosts', '--limit', playbook.limit]);
  return listing.trim().split(/\s+/u).slice(2).toSorted();
}

/** The sorted hosts of each group of an INI or YAML inventory, with those of its child groups. */
export function inventoryGroups(inventory: string): Record<string, string[]> {
  const listing = runAnsible('ansible-inventory', inventory, ['--list']);
  const groups = JSON.parse(listing) as Record<string, { hosts?: string[]; children?: string[] } | undefined>;
  const hostsOf = (name: string): string[] => [
    ...(groups[name]?.hosts ?? []),
    ...(groups[name]?.children ?? []).flatMap(hostsOf),
  ];
  const names = Object.keys(groups).filter((name) => name !== '_meta' && name !== 'ungrouped');
  return Object.fromEntries(names.map((name) => [name, [...new Set(hostsOf(name))].toSorted()]));
}

const ansibleOutputs = new Map<string, string>();

function runAnsible(program: string, inventory: string, args: readonly string[]): string {
  const key = JSON.stringify([program, inventory, args]);
  const known = ansibleOutputs.get(key);
  if (known !== undefined) return known;
  const home = temporaryDirectory('paddock-ansible-');
  writeFileSync(join(home, 'inventory'), inventory);
  const output = run(program, ['-i', join(home, 'inventory'), ...args], { HOME: home });
  ansibleOutputs.set(key, output);
  return output;
}

function run(program: string, args: readonly string[], variables: { HOME: string; VAGRANT_HOME?: string }): string {
  const env = { PATH: process.env.PATH, LANG: 'C.UTF-8', ...variables };
  return execFileSync(program, args, { cwd: env.HOME, env, encoding: 'utf8', stdio: 'pipe', timeout: 120_000 });
}
