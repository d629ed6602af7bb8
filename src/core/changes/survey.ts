// The host's side of qemu/guest/survey.sh: builds a record from its output, and asks for the contents that are new.
import { lastLine, shellQuote } from '../base/text.ts';
import { chooseContents, maxTextBytes } from './contents.ts';
import { unreadDirectories } from './noise.ts';
import { packageVersions } from './packages.ts';
import { digestOf, emptyRecord, type SystemRecord, parseEntry } from './record.ts';
import { sections } from './report.ts';

const maxFiles = 1_000_000;
const unsupportedStatus = '99';
/** Keeps each command below the kernel's limit, even if all paths have the maximum length. */
const batchSize = { digests: 400, texts: 100, listings: 50 };

export class Survey {
  readonly record: SystemRecord;
  isComplete = false;
  readonly #mark: string;
  readonly #earlier: SystemRecord;
  readonly #reply: (commands: string) => void;
  /** The regular files that differ from the earlier record. */
  readonly #unknown: string[] = [];
  #awaitedTexts: string[] = [];
  #rest = '';
  #body = '';

  /** `token` is random. The digests and texts of `earlier` still hold for the files whose status is the same. */
  constructor(instance: string, token: string, earlier: SystemRecord | undefined, reply: (commands: string) => void) {
    this.record = emptyRecord(instance);
    this.#mark = `@${token.slice(0, 12)}`;
    this.#earlier = earlier ?? emptyRecord(instance);
    this.#reply = reply;
  }

  /** The line that follows the script's functions. */
  get call(): string {
    return `survey ${shellQuote([this.#mark, ...unreadDirectories])}; exit\n`;
  }

  read(output: string): void {
    const parts = (this.#rest + output).split(this.#mark);
    this.#rest = parts.pop() ?? '';
    for (const part of parts) {
      const end = part.indexOf('\n');
      this.#readPart(part.slice(0, end), part.slice(end + 1));
    }
  }

  #readPart(kind: string, body: string): void {
    if (kind === 'f' || kind === 'stat') this.#addFile(body, kind === 'stat');
    else if (kind === 'section') this.#body = body;
    else if (kind === 'end') this.#endSection(body);
    else if (kind === 'ready') this.#reply(this.#request());
    else if (kind === 'digests') this.#addDigests(body);
    else if (kind === 'text') this.#addText(body.slice('=\0'.length));
    else if (kind === 'listings') this.#addListings(body);
    else if (kind === 'done') this.isComplete = true;
  }

  #addFile(line: string, isFromStat: boolean): void {
    const { files, texts } = this.record;
    if (files.size > maxFiles) return;
    const start = line.indexOf('/');
    const end = line.indexOf('//', start + 1);
    let path = line.slice(start, end);
    let target = line.slice(end + 2);
    if (isFromStat) target = line.startsWith('l') ? target.slice(`'${path}' -> '`.length, -"'\n".length) : '';
    // Different names that are not UTF-8 can decode to the same text.
    while (path.includes('\ufffd') && files.has(path)) path += '\ufffd';
    const row = `|${line.slice(0, start)}${target}`;
    const known = this.#earlier.files.get(path);
    const digest = digestOf(known);
    if (known?.slice(digest.length) === row) {
      files.set(path, known);
      const text = this.#earlier.texts.get(digest);
      if (text !== undefined) texts.set(digest, text);
      return;
    }
    files.set(path, row);
    if (line.startsWith('-')) this.#unknown.push(path);
  }

  #endSection(body: string): void {
    const [heading = '', ...errors] = body.split('\n');
    const [name = '', status = ''] = heading.split(' ');
    const section = sections.find((each) => each === name);
    this.record.sections.set(name, this.#body);
    let problem = status === '0' ? null : lastLine(errors.join('\n')) || `its command exited with status ${status}`;
    if (section === 'files') {
      // A file can be deleted during the search.
      if (errors.every((line) => line.endsWith('No such file or directory'))) problem = null;
      if (this.record.files.size > maxFiles) problem = `the guest has more than ${maxFiles} files`;
    }
    if (section === undefined || problem === null) return;
    const unread = { section, problem: problem.slice(0, 200), unsupported: status === unsupportedStatus };
    this.record.unread = [...this.record.unread, unread];
  }

  #request(): string {
    const { digests, texts } = chooseContents(this.#unknown.splice(0), this.record, this.#earlier);
    this.#awaitedTexts = texts.toReversed();
    const versions = packageVersions(this.#earlier);
    const packages: string[] = [];
    for (const [name, version] of packageVersions(this.record)) {
      const listing = versions.get(name) === version ? this.#earlier.listings.get(name) : undefined;
      if (listing === undefined) packages.push(name);
      else this.record.listings.set(name, listing);
    }
    return [
      ...calls('send_digests', digests, batchSize.digests),
      ...calls(`send_texts ${maxTextBytes}`, texts, batchSize.texts),
      ...calls('send_listings', packages, batchSize.listings),
    ].join('\n');
  }

  #addDigests(output: string): void {
    for (const [, escape, digest = '', name = ''] of output.matchAll(/(\\?)([\da-f]+) {2}([^\n]+)\n/gu)) {
      const path = escape === '' ? name : name.replaceAll('\\\\', '\\');
      const row = this.record.files.get(path);
      // Unlike a concatenation, the result of a join does not keep the guest's output in memory.
      if (row?.startsWith('|') === true) this.record.files.set(path, [digest, row].join(''));
    }
  }

  #addText(text: string): void {
    const { digest, bytes } = parseEntry(this.record.files.get(this.#awaitedTexts.pop() ?? '') ?? '');
    const isMissing = digest === '' || (text === '' && bytes > 0);
    if (!isMissing && !text.includes('\0')) this.record.texts.set(digest, text);
  }

  #addListings(output: string): void {
    const { listings } = this.record;
    for (const part of output.split(/^==> /mu)) {
      const [heading = '', name] = /^(\S+)\.\w+ <==\n/u.exec(part) ?? [];
      if (name !== undefined) listings.set(name, (listings.get(name) ?? '') + part.slice(heading.length));
    }
  }
}

function* calls(command: string, words: readonly string[], size: number): Generator<string> {
  for (let start = 0; start < words.length; start += size)
    yield `${command} ${shellQuote(words.slice(start, start + size))}`;
}
