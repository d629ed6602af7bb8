import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { execa } from 'execa';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { completeRequest, findProblem, specs } from '../../../src/operations/specs.ts';
import { modelDocument } from '../../fakes/model-document.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { checkout, program } from '../../lab/checkout.ts';
import { twoNodes } from '../../lab/two-nodes.ts';
import { runInProcess } from '../../unit/cli/run-in-process.ts';
import { openFileStore } from '../host/state/store/open-file-store.ts';
import { paddock } from '../library/built-library.ts';
import { inBoth, inOpenLab, withCliCommand, withCliOption } from './invalid-options.ts';

const cwd = temporaryDirectory('paddock-options-');
const unset = Object.keys(process.env).filter((name) => /^(XDG_|PADDOCK_(HOME|LAB|CACHE|REMOTE))/u.test(name));
const ownEnv = { HOME: cwd, PADDOCK_HOME: join(cwd, 'lab'), PATH: `${join(cwd, 'bin')}:${process.env['PATH']}` };
const env = { ...Object.fromEntries(unset.map((name) => [name, undefined])), ...ownEnv };
const rows = [...inBoth, ...withCliOption, ...withCliCommand];

let lab;
let filesBefore;

beforeAll(async () => {
  // A line that is wrongly accepted must reach no server.
  mkdirSync(join(cwd, 'bin'));
  writeFileSync(join(cwd, 'bin', 'ssh'), '#!/bin/sh\nexit 255\n', { mode: 0o755 });
  writeFileSync(join(cwd, 'paddock.yml'), twoNodes);
  writeFileSync(join(cwd, 'hosts.ini'), 'web\n');
  writeFileSync(join(cwd, 'Vagrantfile'), 'Vagrant.configure("2") { |config| config.vm.box = "debian/trixie64" }\n');
  expect(await openFileStore(ownEnv.PADDOCK_HOME).commit(null, modelDocument())).toMatchObject({ ok: true });
  lab = await paddock.openLab({ cwd, env });
  filesBefore = listFiles();
});

afterEach(() => {
  expect(listFiles()).toEqual(filesBefore);
});

afterAll(() => lab.dispose());

/** The project, the lab and the user's home directory. */
function listFiles() {
  return readdirSync(cwd, { recursive: true }).map((name) => {
    const facts = statSync(join(cwd, name));
    return facts.isFile() ? `${name} ${facts.size} ${facts.mtimeMs}` : name;
  });
}

const wordsOf = (line) => line.replace(' >tty', '').replace('MIRROR', process.env['PADDOCK_MIRROR']).split(' ');

/** Returns the error's text, on one line. */
async function expectCliRefusal(line, message) {
  const words = [process.execPath, program, ...wordsOf(line)];
  const inTerminal = ['script', '-qefc', words.map((word) => `'${word}'`).join(' '), '/dev/null'];
  const [file, ...args] = line.endsWith(' >tty') ? inTerminal : words;
  const { exitCode, all } = await execa(file, args, { cwd, env, input: '', all: true, reject: false });
  const text = all.replaceAll(/\s+/gu, ' ');
  expect(text).toContain(message);
  expect(exitCode).toBe(specs[words[2]]?.failureExit ?? 2);
  return text;
}

async function refusalOf(call) {
  const error = await call(lab, (options) => paddock.purgeMissing({ env, ...options })).then(
    () => expect.unreachable('the library has accepted the call'),
    (thrown) => thrown,
  );
  expect(error).toMatchObject({ name: 'PaddockError', reason: 'usage_error' });
  return error.message;
}

describe('a refusal changes nothing', () => {
  test.each(inBoth)('the CLI and the library refuse %s', async (line, message, call) => {
    const [text, fromLibrary] = await Promise.all([expectCliRefusal(line, message), refusalOf(call)]);
    expect(fromLibrary).toContain(message);
    expect(text).toContain(fromLibrary);
  });

  test.each(withCliOption)(
    'the CLI refuses %s, and the library lacks an option',
    async (line, message, call, option) => {
      await expectCliRefusal(line, message);
      expect(await refusalOf(call)).toContain(`has no option ${option};`);
    },
  );

  test.each(withCliCommand)('the CLI refuses %s, and the library lacks the command', async (line, message) => {
    await expectCliRefusal(line, message);
    const [first, second] = wordsOf(line).map((word) => word.replace(/-(.)/u, (_, letter) => letter.toUpperCase()));
    expect(first === 'network' ? lab.network[second] : (lab[first] ?? lab.node('meta')[first])).toBeUndefined();
  });

  test.each(inOpenLab)('openLab refuses %j', async (options, message) => {
    expect(await refusalOf(() => paddock.openLab({ cwd, env, ...options }))).toContain(message);
  });

  test('the library accepts a resize without nodes', async () => {
    const empty = await paddock.openLab({
      cwd,
      env: { ...env, PADDOCK_HOME: undefined },
      temporary: true,
      file: 'absent.yml',
    });
    await expect(empty.resize()).rejects.toMatchObject({ reason: 'manifest_not_found' });
    await empty.dispose();
  });
});

describe('the rows are complete', () => {
  const withRules = Object.values(specs).filter(({ name, rules }) => rules !== undefined && !name.endsWith(' preview'));
  /** The rule that has refused each row, and the fields that the row has set. */
  const refusals = [];

  beforeAll(async () => {
    let current;
    const spies = withRules.flatMap(({ name, rules, fields }) =>
      rules.map((rule, index) =>
        vi.spyOn(rules, index).mockImplementation((request, facts) => {
          const problem = rule(request, facts);
          const keys = Object.keys(fields).filter(
            (key) => request[key] !== fields[key].initial && request[key]?.length !== 0,
          );
          if (problem !== false) refusals.push({ row: current, name, index, keys });
          return problem;
        }),
      ),
    );
    try {
      for (current of rows) {
        const stdout = Object.assign(new PassThrough().resume(), { isTTY: current[0].endsWith(' >tty') });
        await runInProcess(wordsOf(current[0]), cwd, { env: ownEnv, stdout });
      }
    } finally {
      for (const spy of spies) spy.mockRestore();
    }
  });

  test.each(withRules)('each rule of $name refuses a row', ({ name, rules }) => {
    const reached = refusals.filter((each) => each.name === name).map(({ index }) => index);
    expect(rules.filter((_, index) => !reached.includes(index)).map(String)).toEqual([]);
  });

  test.each(withRules)('each smallest combination that $name refuses is in a row', (spec) => {
    const missing = smallestRefused(spec).filter(
      ({ index, keys }) =>
        !refusals.some(
          (row) => row.name === spec.name && row.index === index && keys.every((key) => row.keys.includes(key)),
        ),
    );
    expect(missing).toEqual([]);
  });

  test('each row that the library can express is sent through it', () => {
    const expressible = refusals.filter(
      ({ row, name, keys }) =>
        withCliOption.includes(row) && keys.length > 0 && keys.every((key) => specs[name].fields[key].library),
    );
    expect(expressible.map(({ row }) => row[0])).toEqual([]);
  });

  test('the CLI and the library make no usage error about the options of a command', () => {
    const counts = {};
    for (const directory of ['cli', 'library']) {
      for (const name of readdirSync(join(checkout, 'src', directory), { recursive: true }).filter((each) =>
        each.endsWith('.ts'),
      )) {
        const found = readFileSync(join(checkout, 'src', directory, name), 'utf8').match(
          /usageError\(|\(\s*'usage_error'/gu,
        );
        if (found !== null) counts[`${directory}/${name}`] = found.length;
      }
    }
    // A new rule belongs in the `rules` of its spec.
    expect(counts).toEqual({
      // The syntax of the line.
      'cli/parse.ts': 9,
      // An argument or a working directory that is not UTF-8.
      'cli/run.ts': 2,
      // The problems that a spec's fields and rules return.
      'cli/run-command.ts': 2,
      // An unknown shell for completion.
      'cli/commands/host.ts': 1,
      // An unknown option, and a value of the wrong type.
      'library/arguments.ts': 2,
      // The rows of `openLab`, a manifest that is not JSON, and a disposed lab.
      'library/session.ts': 5,
    });
  });
});

/** Tries every set of up to three fields, and returns those that a rule refuses although it refuses no part of them. */
function smallestRefused({ name, fields, rules }) {
  const sample = ({ initial, repeats, value }) => (repeats ? ['1'] : value === undefined ? initial !== true : '1');
  let sets = [[]];
  for (const key of Object.keys(fields))
    sets = [...sets, ...sets.filter(({ length }) => length < 3).map((set) => [...set, key])];
  const found = [];
  for (const keys of sets.toSorted((a, b) => a.length - b.length)) {
    const request = completeRequest(name, Object.fromEntries(keys.map((key) => [key, sample(fields[key])])));
    if (findProblem(name, request) === null) continue;
    const index = rules.findIndex((rule) => rule(request, {}) !== false);
    const hasRefusedPart = found.some((part) => part.index === index && part.keys.every((key) => keys.includes(key)));
    if (!hasRefusedPart) found.push({ index, keys });
  }
  return found;
}
