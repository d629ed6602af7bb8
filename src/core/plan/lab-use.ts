// Decides whether a caller may use the selected lab for a kind of work. No command has a guard of its own.
import { type CallName, traits } from '../traits.ts';

/**
 * - `read` is any use of the lab. `shell` is a session on a terminal, and `bare` a guest command that names no node.
 * - `plan` compares a manifest with the lab, `change` changes its state, and `apply` applies a manifest or its steps.
 * - `up` may create a lab. So may `offer`, which is `init` or `up` on a terminal. `claim` takes a lab for a manifest.
 * - `erase` and `run` are the commands that can discard data, or that only run steps, a script or Ansible.
 * - `discard` loses existing data. `write` is a disk fault, or a step that the lab's own manifest lacks.
 * - `ansible` gives the nodes to the caller's playbooks.
 */
// biome-ignore format: the columns are on one line
const kindsOfWork = ['read', 'shell', 'bare', 'plan', 'change', 'apply', 'up', 'offer', 'claim', 'erase', 'run', 'discard', 'write', 'ansible'] as const;
export type LabWork = (typeof kindsOfWork)[number];

/** If a command does several kinds of work, the earliest of these wins. `create` gives the caller its own lab. */
const verdicts = ['create', 'refuse', 'warn', 'use'] as const;
export type Verdict = (typeof verdicts)[number];
const [C, X, W, _] = verdicts;

type Row<Columns> = { readonly [Index in keyof Columns]: Verdict };

// biome-ignore format: the columns are aligned
const table = {
  //           read shell bare plan change apply up offer claim erase run discard write ansible
  mistaken:   [_,   _,    _,   _,   _,     _,    _, _,    _,    X,    X,  X,      _,    _],
  overridden: [_,   _,    _,   _,   _,     _,    _, _,    _,    X,    _,  X,      _,    _],
  newcomer:   [_,   _,    _,   _,   _,     _,    C, _,    _,    _,    _,  _,      _,    _],
  owner:      [_,   _,    _,   _,   _,     _,    _, _,    _,    _,    _,  _,      _,    _],
  nested:     [_,   _,    _,   _,   W,     _,    _, _,    _,    _,    _,  _,      _,    _],
  outside:    [_,   _,    _,   _,   W,     _,    _, _,    _,    _,    _,  _,      _,    X],
  stranger:   [W,   W,    X,   W,   W,     X,    _, C,    X,    X,    W,  X,      X,    X],
  repository: [_,   W,    X,   _,   W,     _,    _, C,    _,    _,    _,  _,      _,    X],
  abandoned:  [_,   _,    _,   _,   _,     _,    _, _,    _,    _,    _,  _,      _,    X],
  successor:  [_,   _,    _,   W,   W,     _,    _, C,    X,    _,    _,  _,      _,    X],
  creator:    [_,   _,    _,   W,   W,     _,    _, C,    X,    _,    _,  _,      _,    X],
  survivor:   [_,   W,    X,   W,   W,     _,    _, C,    X,    _,    _,  X,      _,    X],
  foreign:    [_,   W,    X,   W,   W,     _,    _, C,    X,    _,    _,  X,      X,    X],
} satisfies Record<string, Row<typeof kindsOfWork>>;
export type Standing = keyof typeof table;

/** An absent fact is false. */
export interface LabFacts {
  /** A lab directory overrides `--lab`, or selects the main lab of the project whose other lab was named. */
  readonly overrides?: 'option' | 'clone' | undefined;
  /** The caller's project must have its own lab, which does not exist yet. */
  readonly isNew?: boolean;
  /** `own` includes a lab that the user has named, or that has no project. A `repository` has only a Git root. */
  readonly caller: 'own' | 'none' | 'repository' | 'other';
  /** The lab has a share with `workdir`, or it is the lab of the home directory and the caller is in a Git checkout. */
  readonly isExclusive?: boolean;
  /** The caller is in the lab's share, but in a repository without a manifest, such as a submodule. */
  readonly isNested?: boolean;
  readonly isEmpty?: boolean;
  /** The default lab is empty, and its project has no manifest. */
  readonly isAbandoned?: boolean;
  readonly isOwnerDeleted?: boolean;
  /** The caller's project has replaced the directory of the lab's project. */
  readonly hasOwnersPath?: boolean;
  readonly isBelowOwner?: boolean;
  /** The lab's project has left its path, and the caller is a new checkout of it. */
  readonly isNewCheckout?: boolean;
  /** The caller created the data in question, by naming the lab's own manifest. */
  readonly hasCreatedData?: boolean;
  /** `-f` names a manifest of the lab's project. */
  readonly usesOwnersManifest?: boolean;
}

export function decideLabUse(facts: LabFacts, works: readonly LabWork[]): Verdict {
  const row: readonly Verdict[] = table[standingOf(facts)];
  const found = works.map((work) => row[kindsOfWork.indexOf(isHarmless(work, facts) ? 'read' : work)]);
  return verdicts.find((verdict) => found.includes(verdict)) ?? 'use';
}

/** The rows below `stranger` are the other projects of a lab that scripts may use from anywhere. */
export function standingOf(facts: LabFacts): Standing {
  if (facts.overrides !== undefined) return facts.overrides === 'clone' ? 'mistaken' : 'overridden';
  if (facts.isNew === true) return 'newcomer';
  if (facts.isNested === true) return 'nested';
  if (facts.caller === 'own' || (facts.isNewCheckout === true && facts.hasOwnersPath === true)) return 'owner';
  if (facts.caller === 'none') return 'outside';
  if (facts.isExclusive === true) return 'stranger';
  if (facts.caller === 'repository') return 'repository';
  if (facts.isAbandoned === true) return 'abandoned';
  if (facts.isNewCheckout === true) return 'successor';
  if (facts.hasCreatedData === true) return 'creator';
  return facts.isOwnerDeleted === true ? 'survivor' : 'foreign';
}

function isHarmless(work: LabWork, facts: LabFacts): boolean {
  if (work === 'shell' || work === 'bare') return facts.isEmpty === true || facts.isBelowOwner === true;
  // The new directory may be a later checkout. `discard` still decides about the data.
  if (work === 'claim' && facts.hasOwnersPath === true) return true;
  return facts.usesOwnersManifest === true && ['plan', 'change', 'apply', 'offer', 'claim'].includes(work);
}

const labless: readonly CallName[] = ['attach', 'forget', 'completion', 'explain', 'version'];
const runners: readonly CallName[] = ['provision', 'provision --script', 'ansible', 'ansible-playbook', 'run ansible'];

/** The work that a command's traits imply. The engine reports `discard` and `write` once it knows the state. */
export function workOf(command: CallName): readonly LabWork[] {
  const { lab, changes, discards, manifest } = traits[command];
  if (lab === 'unused' || labless.includes(command)) return [];
  // `import` refuses a lab that is in use.
  const isChange = (changes === 'lab' || changes === 'nodes') && command !== 'import';
  const works: LabWork[] = [isChange ? 'change' : 'read'];
  if (command === 'plan' || command === 'up') works.push(command);
  if (isChange && (manifest === 'files' || runners.includes(command))) works.push('apply');
  if (runners.includes(command)) works.push('run');
  return discards ? [...works, 'erase'] : works;
}
