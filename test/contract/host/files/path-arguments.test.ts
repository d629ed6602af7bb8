import { execFileSync } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { checkCopyPaths } from '../../../../src/host/ssh/copy-paths.ts';
import { createScriptFiles } from '../../../../src/host/files/scripts.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

let directory: string;
const at = (name: string): string => join(directory, name);

beforeAll(() => {
  directory = temporaryDirectory('paddock-paths-');
  mkdirSync(at('folder'));
  writeFileSync(at('file'), 'echo here\n');
  writeFileSync(at('empty'), '');
  symlinkSync('file', at('link'));
  symlinkSync('nowhere', at('dangling'));
  symlinkSync('circle', at('circle'));
  execFileSync('mkfifo', [at('pipe')]);
});

const unusable = [
  ['nothing', 'is not there'],
  ['dangling', 'is not there'],
  ['file/below', 'has a path component that is not a directory'],
  ['circle', 'has too many levels of symbolic links'],
  ['x'.repeat(300), 'is too long'],
] as const;

function problems(result: Awaited<ReturnType<typeof checkCopyPaths>>): readonly string[] {
  return result.ok ? [] : result.failures.map((each) => (each.reason === 'path_unusable' ? each.problem : each.reason));
}

describe('a script', () => {
  const read = async (name: string) => {
    const script = await createScriptFiles(new PassThrough()).read(at(name), new AbortController().signal);
    return script.ok ? Buffer.from(script.value).toString() : script.failures;
  };

  test.each([...unusable, ['folder', 'is a directory'], ['empty', 'is empty']] as const)(
    '%s: %s',
    async (name, problem) => {
      expect(await read(name)).toEqual([{ reason: 'script_unreadable', path: at(name), problem }]);
    },
  );

  test('is rejected before upload if the guest would misread its shebang line', async () => {
    writeFileSync(at('cr'), '#!/bin/sh\recho here\r');
    const problem = 'has a carriage return in its first line (save it with LF line endings)';
    expect(await read('cr')).toEqual([{ reason: 'script_unreadable', path: at('cr'), problem }]);
    writeFileSync(at('wide'), '\ufeff#!/bin/sh\necho here\n', 'utf16le');
    expect(await read('wide')).toMatchObject([{ problem: expect.stringContaining('UTF-16') as string }]);
    writeFileSync(at('later'), '#!/bin/sh\necho here\r\n');
    expect(await read('later')).toBe('#!/bin/sh\necho here\r\n');
  });

  test.each([
    ['#!/bin/sh\r\necho é\r\n', '#!/bin/sh\necho é\n'],
    ['\ufeff#!/bin/sh\r\necho\r\n', '#!/bin/sh\necho\n'],
    ['mkdir app\r\nprintf "a\rb"\r', 'mkdir app\nprintf "a\rb"'],
    ['binary\r\n\0\r\n', 'binary\r\n\0\r\n'],
  ])('%j is read as %j from a file and from stdin', async (text, expected) => {
    writeFileSync(at('crlf'), text);
    expect(await read('crlf')).toBe(expected);
    const piped = await createScriptFiles(new PassThrough().end(text)).read('-', new AbortController().signal);
    expect(piped).toEqual({ ok: true, value: Buffer.from(expected) });
  });

  test('can be interrupted while stdin stays open', async () => {
    const result = await createScriptFiles(new PassThrough()).read('-', AbortSignal.timeout(10));
    expect(result).toMatchObject({ failures: [{ reason: 'interrupted' }] });
  });

  test('is read through a symlink or from a pipe with a writer', async () => {
    expect(await read('link')).toBe('echo here\n');
    // Opening for reading and writing does not wait for a reader, so the pipe has its writer before the read starts.
    const writer = await open(at('pipe'), 'r+');
    onTestFinished(() => writer.close());
    const script = read('pipe');
    // More than a pipe holds: this write returns only after the reader has opened the pipe.
    const first = 'first\n'.repeat(200_000);
    await writer.writeFile(first);
    await sleep(100);
    await writer.writeFile('last\n');
    await writer.close();
    expect(await script).toBe(`${first}last\n`);
  });

  test('can be interrupted while the writer of a pipe is idle', async () => {
    const writer = await open(at('pipe'), 'r+');
    onTestFinished(() => writer.close());
    const result = await createScriptFiles(new PassThrough()).read(at('pipe'), AbortSignal.timeout(10));
    expect(result).toMatchObject({ failures: [{ reason: 'interrupted' }] });
  });

  test('does not block on a pipe without a writer', async () => {
    expect(await read('pipe')).toMatchObject([{ problem: 'is empty' }]);
  });
});

describe('a local copy source', () => {
  const give = async (name: string, recursive = false) =>
    problems(await checkCopyPaths({ direction: 'to_node', sources: [at(name)], destination: '/tmp', recursive }));

  test.each([
    ...unusable,
    ['folder', 'is a directory. Use the recursive option (-r) to copy directories'],
    ['pipe', 'is not a regular file or a directory'],
  ] as const)('%s: %s', async (name, problem) => {
    expect(await give(name)).toEqual([problem]);
  });

  test('may be a file, a symlink to a file, or a directory with -r', async () => {
    expect([await give('file'), await give('link'), await give('folder', true)]).toEqual([[], [], []]);
  });

  test('is reported together with all other invalid sources', async () => {
    const sources = ['nothing', 'file', 'folder'].map(at);
    const asked = { direction: 'to_node', sources, destination: '/tmp', recursive: false } as const;
    expect(problems(await checkCopyPaths(asked))).toHaveLength(2);
  });
});

describe('a local copy destination', () => {
  const take = async (destination: string, sources = ['/a']) =>
    problems(await checkCopyPaths({ direction: 'from_node', sources, destination: at(destination), recursive: false }));

  test.each([
    ['nothing/new', 'is not there'],
    ['file/new', 'has a path component that is not a directory'],
    ['nothing/', 'is not there'],
    ['file/', 'has a path component that is not a directory'],
  ])('%s: %s', async (destination, problem) => {
    expect(await take(destination)).toEqual([problem]);
  });

  test('must be a directory for multiple sources', async () => {
    expect(await take('file', ['/a', '/b'])).toEqual(['is not a directory']);
    expect(await take('folder', ['/a', '/b'])).toEqual([]);
  });

  test('may be a new file, an existing file or a directory', async () => {
    expect([await take('new'), await take('file'), await take('folder'), await take('link')]).toEqual([[], [], [], []]);
  });
});
