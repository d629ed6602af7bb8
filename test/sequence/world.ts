// The real side of one sequence: a home directory, an image cache and a project, and the command line that acts on them.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { composeState } from '../../src/lab/compose.ts';
import { labDirectoryOf } from '../../src/host/state/layout.ts';
import { withCommits } from '../fakes/model-checkouts.ts';
import { type ModelHost, modelHost } from '../fakes/model-host.ts';
import { runInProcess } from '../unit/cli/run-in-process.ts';
import { type Disk, labNames } from './model.ts';
import type { QemuIo } from './qemu-io.ts';

/** Shared by the sequences of a run. */
export interface Rig {
  readonly directory: string;
  readonly baseImage: string;
  readonly io: QemuIo;
  readonly host: ModelHost;
}

export class CommandFailed extends Error {
  constructor(line: string, { reason, message, failures }) {
    super(`${line} failed with ${reason}: ${message}`);
    Object.assign(this, { reason, failures });
  }
}

export class World {
  /** What a user would do to get here. */
  readonly log: string[] = [];
  readonly paths = {};
  /** Added to the environment of every command. */
  readonly variables = {};

  constructor({ directory, io, host }: Rig) {
    this.io = io;
    this.host = Object.assign(host, modelHost(), { nextPid: host.nextPid });
    this.root = mkdtempSync(join(directory, 'w'));
    for (const name of ['home', 'cache', 'project', 'output', 'run']) {
      this.paths[name] = join(this.root, name);
      mkdirSync(this.paths[name], { mode: 0o700 });
    }
  }

  get env() {
    const { home, cache, run } = this.paths;
    return { HOME: home, PADDOCK_HOME: undefined, PADDOCK_CACHE: cache, XDG_RUNTIME_DIR: run, ...this.variables };
  }

  /** Returns the JSON result, or throws `CommandFailed`. */
  async paddock(lab: string | null, line: string) {
    const argv = [...(lab === null ? [] : ['--lab', lab]), ...line.trim().split(/ +/u)];
    this.log.push(`paddock ${argv.join(' ')}`);
    const { exit, stdout } = await this.run([...argv, '--json']);
    const result = JSON.parse(stdout);
    if (exit !== 0) throw new CommandFailed(line.replace(/^--lab \S+ /u, '').split(' ')[0], result);
    return result;
  }

  async run(argv: readonly string[], { cwd = this.paths.project, env = {} } = {}) {
    const result = await runInProcess(argv, this.paths.home, { cwd, env: { ...this.env, ...env } });
    // A refused `up` does not await its guest probes. A stand-in's probe locks the root disk and cannot be cancelled.
    await this.io.drain();
    return result;
  }

  writeManifest(all: object): void {
    writeFileSync(join(this.paths.project, 'paddock.yml'), JSON.stringify({ all }));
  }

  labDirectory(lab: string): string {
    return labDirectoryOf(this.env, lab);
  }

  createdLabs(): string[] {
    return labNames.filter((lab) => existsSync(`${this.labDirectory(lab)}.json`));
  }

  async readState(lab: string) {
    const state = await composeState({ env: this.env, cwd: null, home: this.labDirectory(lab) }).value.store.read();
    assert(state.ok, `the state of lab ${lab} is unreadable`);
    return state.value;
  }

  vmsOf(lab: string) {
    return [...this.host.vms.values()].filter(({ config }) => config.rootDisk.startsWith(`${this.labDirectory(lab)}/`));
  }

  /** The file that the node's VM has open. */
  diskFile({ lab, node, disk }): string {
    const { rootDisk, dataDisks } = this.vmsOf(lab).find(({ config }) => config.name === node).config;
    return disk === '/' ? rootDisk : dataDisks.find(({ serial }) => serial === disk.replace('/', '')).file;
  }

  write(target, offset: number, byte: number) {
    this.log.push(`# write the byte ${byte} at offset ${offset} of ${target.disk} on ${target.node}.${target.lab}`);
    return this.io.writeBlock(this.diskFile(target), offset, byte);
  }

  /** Creates the Git checkout that the manifests of the model name, or leaves it as it is. */
  createCheckout(): void {
    execFileSync('git', ['init', '-q', '--template=', join(this.root, 'checkout')]);
  }

  /** Replaces the new commits in the private checkout of a running node. */
  async setCommits({ lab, node }, commits: readonly string[]) {
    this.log.push(`# leave ${commits.length} new commits in ${node}.${lab}`);
    const file = this.diskFile({ lab, node, disk: '/' });
    const document = await this.io.readDocument(file);
    await this.io.writeDocument(file, { ...document, marker: withCommits(document.marker, commits) });
  }

  async expectDisk(subject: string, file: string, disk: Disk) {
    const difference = await this.io.compare(file, disk);
    assert(difference === null, `${subject} ${difference}`);
  }

  move(name: string): void {
    this.log.push(`# move the ${name} directory`);
    const to = join(this.root, `${name}-${this.log.length}`);
    renameSync(this.paths[name], to);
    this.paths[name] = to;
  }

  remove(): void {
    rmSync(this.root, { recursive: true });
  }
}
