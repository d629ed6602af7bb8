// Runs a command as a user would: after a failure, follows the printed advice and tries again.
import assert from 'node:assert/strict';
import type { Pick } from './edits.ts';
import type { World } from './world.ts';

const maxCommands = 60;
const inspects = /^(?:status|logs|list|history|(?:snapshot|disk|image) list)\b/u;
const erases = /^(?:recreate|destroy|purge)\b/u;

/** The failures that need the user's own edit or choice, with the words that must state it. */
const manualEdits = {
  address_taken: /set nodename:|another address|also blocked/u,
  image_absent: /Add it with image import/u,
  image_unknown: /no such image/u,
  memory_short: /Lower vm_mem/u,
  name_held: /Choose another name/u,
  nodes_removed: /set nodename:|Restore the manifest entry/u,
  envelope_changed: /Revert the change/u,
  whole_recreate_required: /Revert the change/u,
  node_protected: /Set vm_protect: false/u,
  retained_incompatible: /set .* to keep it/u,
  share_source: /absent does not exist.* Fix the directory/u,
  snapshot_name_taken: /Choose another name/u,
  snapshot_not_found: /has no snapshot/u,
  snapshot_unusable: /To rewind a reattached|Choose another snapshot|Save a new snapshot/u,
  unknown_disk: /has no .*disk/u,
  unknown_node: /unknown node/u,
  unknown_snapshot: /has no snapshot/u,
  usage_error: /has no node|Run up in this lab with persistent: true/u,
};

interface Pursuit {
  readonly world: World;
  /** Chooses among alternatives. */
  readonly pick: Pick;
  /** Collects the reason codes that were met. */
  readonly reasons: Set<string>;
}

/** Returns false if the advice ends at a manual edit. Throws if it has a cycle or a dead end. */
export function followAdvice({ world, pick, reasons }: Pursuit, request: string): Promise<boolean> {
  let count = 0;

  /** `open` has the failures whose advice has led to this command. */
  async function reach(line: string, open: readonly string[]): Promise<boolean> {
    count += 1;
    assert(count <= maxCommands, 'the advice does not end');
    const { exit, stdout, stderr } = await world.run(['--json', ...line.split(' ')]);
    world.log.push(`paddock ${line}`, ...(stderr.match(/^(?:error|next| {2}or|then): .*/gmu) ?? []).map(indent));
    const result = JSON.parse(stdout);
    if (exit === 0) return verbOf(line) === 'plan' ? followPlan(line, result, open) : true;
    const { failures } = result;
    for (const { reason } of failures) reasons.add(reason);
    const symptom = `${verbOf(line)} fails with ${failures.map(({ reason }) => reason).join(', ')}`;
    const key = `${line}: ${failures.map(({ message }) => message).join()}`;
    assert(!open.includes(key), `cycle: ${symptom} again`);
    const printed = printedWays(stderr, result.next).filter((way) => way.length > 0);
    const ways = printed.length > 0 ? printed : failures.flatMap((each) => waysInMessage(each, line));
    if (ways.length === 0) {
      assert(failures.some(statesEdit), `dead end: ${symptom}`);
      return false;
    }
    const way = pick(ways);
    if (!(await reachAll(way, [...open, key]))) return false;
    return way.some((advice) => replaces(advice, line, result)) || reach(line, [...open, key]);
  }

  async function reachAll(lines: readonly string[], open: readonly string[]): Promise<boolean> {
    for (const line of lines) if (!(await reach(line, open))) return false;
    return true;
  }

  async function followPlan(line: string, { next, blocked }, open: readonly string[]): Promise<boolean> {
    if (!(await reachAll(next.map(withoutProgram), open)) || blocked.some(statesEdit)) return false;
    if (blocked.length === 0) return true;
    // A blocked plan may have left out commands.
    if (next.length > 0) return reach(line, open);
    const [way] = blocked.flatMap((each) => waysInMessage(each, line));
    assert(way !== undefined, `dead end: plan is blocked by ${blocked.map(({ reason }) => reason).join(', ')}`);
    return (await reachAll(way, open)) && reach(line, open);
  }

  return reach(request, []);
}

/** Reads the alternatives from the text output, without the commands that only inspect. */
function printedWays(stderr: string, next: readonly string[]): string[][] {
  const ways = [[]];
  for (const [, label, command] of stderr.matchAll(/^(next| {2}or|then): paddock (.*)/gmu)) {
    if (label === '  or') ways.push([]);
    ways.at(-1).push(command);
  }
  assert.deepEqual(ways.flat().sort(), next.map(withoutProgram).sort(), 'the text and the JSON output differ');
  const erasing = ways.map((way) => way.some((line) => erases.test(line)));
  assert.deepEqual(erasing, erasing.toSorted(), 'advice that erases data comes first');
  return ways.map((way) => way.filter((line) => !inspects.test(line)));
}

/** Some advice is a sentence, because it depends on what the user intends. */
function waysInMessage(failure, line: string): string[][] {
  const { message } = failure;
  const [, command] = /(?:To allow internet access|end its persistence), run paddock ([^.]*)/u.exec(message) ?? [];
  if (command !== undefined) return [[command]];
  if (statesEdit(failure)) return [];
  if (message.includes('add --disk-only')) return [[`${line} --disk-only`]];
  const [, reload] = /takes with paddock ([^.]*)/u.exec(message) ?? [];
  return reload === undefined ? [] : [[reload]];
}

/** True if the advice is another form of the command, which therefore need not be repeated. */
function replaces(advice: string, line: string, { reason }): boolean {
  if (reason === 'memory_not_savable' || /^(?:up|plan) --image/u.test(advice)) return true;
  return line !== 'up' && verbOf(advice) === verbOf(line);
}

const statesEdit = ({ reason, message }) => manualEdits[reason]?.test(message) === true;
const verbOf = (line: string) => /^(?:(?:snapshot|disk|fault) )?\S+/u.exec(line)[0];
const withoutProgram = (command: string) => command.replace(/^paddock /u, '');
const indent = (line: string) => `    ${line}`;
