// Turns the host's settings for one Git directory into the guest's system-wide settings, which the repository's own files outrank.
// A guest can write a repository's configuration, so no file that it names is copied.
import { isAbsolute } from 'node:path';
import {
  configText,
  expandHome,
  isFalse,
  type Reading,
  readSource,
  type Setting,
  type Settings,
  userFile,
} from './config.ts';
import { crossesShare, guestPathOf, pathInGuest, settingsDirectory } from './guest-paths.ts';
import { translateHooks } from './hooks.ts';

interface Translation {
  readonly settings: readonly Setting[];
  /** By key, the setting that is in effect. */
  readonly last: ReadonlyMap<string, Setting>;
  readonly reading: Reading;
  readonly result: Map<string, string>;
  /** Gives the guest a file, and returns its path there. */
  readonly addFile: (suffix: string, contents: string | Buffer) => string;
}

/** The settings that decide which files Git sees and what it commits. None holds a command, a path or a credential. */
const copiedKeys = [
  /^(?:user|author|committer)\.(?:name|email|useconfigonly)$/u,
  /^core\.(?:autocrlf|eol|safecrlf|checkroundtripencoding|ignorecase|filemode|symlinks|whitespace|comment(?:char|string))$/u,
  /^(?:attr\.tree|apply\.whitespace|commit\.cleanup|i18n\.commitencoding|status\.showuntrackedfiles)$/u,
  /^(?:pull\.(?:rebase|ff)|merge\.(?:ff|log|renormalize)|rebase\.auto(?:squash|stash))$/u,
  /^(?:(?:commit|tag|push)\.gpgsign|tag\.forcesignannotated|gpg\.format|user\.signingkey)$/u,
];
/** The settings that name a file of rules, and the name of the default file. */
const ruleFiles = { 'core.excludesfile': 'ignore', 'core.attributesfile': 'attributes' };
const missingFilter =
  "echo 'paddock: the host has this filter. Configure it in the node too, or use Git on the host' >&2; false";

/** Whether the value of a setting is needed, and cannot be a credential. */
export function isTranslated(key: string): boolean {
  return isCopied(key) || key in ruleFiles || /^(?:core\.hookspath|hook\..+\.(?:event|enabled))$/su.test(key);
}

/** `name` starts the names of the files that the settings need. `ignored` has further ignore rules. */
export function translate(name: string, settings: Settings, reading: Reading, ignored: string): Map<string, string> {
  if (settings === null) return refuse('Git on the host cannot read its configuration. Run git config --list there');
  const addFile: Translation['addFile'] = (suffix, contents) => {
    reading.files.set(`${name}.${suffix}`, contents);
    return `${reading.directory ?? settingsDirectory}/${name}.${suffix}`;
  };
  const last = new Map(settings.map((setting) => [setting.key, setting]));
  const translation = { settings, last, reading, result: new Map<string, string>(), addFile };
  // Each step returns the reason why the node cannot have the host's result, or null.
  const problem = copyValues(translation) ?? replaceCommands(translation) ?? copyRules(translation, ignored);
  if (problem !== null) return refuse(problem);
  copySigningKey(translation);
  return new Map([...translation.result, ...translateHooks(name, settings, reading)]);
}

/** Git stops at an invalid value even if another file overrides it, and prints the value. */
function refuse(problem: string): Map<string, string> {
  return new Map([['core.ignoreCase', `paddock: ${problem}`]]);
}

function isCopied(key: string): boolean {
  return copiedKeys.some((pattern) => pattern.test(key));
}

function copyValues({ settings, last, reading, result, addFile }: Translation): string | null {
  for (const setting of settings) {
    const isInEffect = last.get(setting.key) === setting;
    // The guest reads the repository's own files itself.
    if (!isCopied(setting.key) || !isInEffect || setting.scope === 'local') continue;
    if (losesInGuest(setting, settings, reading))
      return `the repository sets ${setting.key}, and includes a host file that sets it again. Remove one of them`;
    result.set(...forOlderGit(setting, addFile));
  }
  return null;
}

/** The guest lacks an included file outside the shares, and the repository's own value would outrank the copied value. */
function losesInGuest({ scope, file, key, value }: Setting, settings: readonly Setting[], reading: Reading): boolean {
  if (scope !== 'included') return false;
  const isContested = settings.some((other) => other.key === key && other.scope === 'local' && other.value !== value);
  return isContested && guestPathOf(file, reading) === null;
}

/** An older Git ignores a key that it does not know, but stops at such a value. */
function forOlderGit({ key, value }: Setting, addFile: Translation['addFile']): [string, string] {
  if (/^core\.comment/u.test(key))
    return [/^(?:[ -~]|auto)$/iu.test(value) ? 'core.commentchar' : 'core.commentstring', value];
  if (key === 'status.showuntrackedfiles' && value !== 'all') return [key, isFalse(value) ? 'no' : 'normal'];
  if (key === 'pull.rebase') return [key, value.replace(/^i$/u, 'interactive').replace(/^m$/u, 'merges')];
  // Git 2.34 has added both SSH signatures and `%(prefix)`. An older Git finds no such file, and fails only when it signs.
  if (key === 'gpg.format' && value === 'ssh')
    return ['include.path', `%(prefix)/${addFile('ssh', configText([[key, value]]))}`];
  return [key, value];
}

/** A command may hold a password, so the guest gets one that fails. Without its driver, a merge stops with a conflict. */
function replaceCommands(translation: Translation): string | null {
  for (const { key, value } of translation.last.values()) {
    if (/^merge\..+\.driver$/su.test(key)) translation.result.set(key, value === 'true' ? 'true' : 'false');
    const filter = /^(filter\..+)\.(?:clean|smudge|process)$/su.exec(key)?.[1];
    if (filter === undefined || value === '') continue;
    const problem = replaceFilter(filter, translation);
    if (problem !== null) return problem;
  }
  return null;
}

function replaceFilter(filter: string, { last, result }: Translation): string | null {
  const required = last.get(`${filter}.required`);
  if (required && required.scope !== 'user' && isFalse(required.value))
    return `Git would skip a filter that fails in the node. Run git config ${required.key} true on the host`;
  result.set(`${filter}.required`, 'true');
  // A required filter needs both directions. Without a command, a checkout would skip it.
  for (const key of [`${filter}.clean`, `${filter}.smudge`])
    result.set(key, last.has(key) || last.has(`${filter}.process`) ? missingFilter : 'cat');
  return null;
}

/** The guest uses a file of rules in place if it can. Otherwise it gets a copy. */
function copyRules({ last, reading, result, addFile }: Translation, ignored: string): string | null {
  for (const [key, kind] of Object.entries(ruleFiles)) {
    const setting = last.get(key) ?? { scope: 'user', file: '', key, value: userFile(kind, reading.env) };
    const path = expandHome(setting.value, reading.env);
    if (isAbsolute(path)) reading.sources.add(path);
    const inGuest = pathInGuest(setting, reading);
    if (inGuest !== null) {
      result.set(key, inGuest);
    } else if (isChosenByUser(setting, path, reading)) {
      const rules = [readSource(path, reading), Buffer.from(kind === 'ignore' ? ignored : '')];
      result.set(key, addFile(kind, Buffer.concat(rules)));
    } else {
      return `${key} names a host file that the node cannot have. Set it in ~/.gitconfig, outside the share`;
    }
  }
  return null;
}

/** Only such a file may be copied: no guest can edit the setting, or redirect its path to another host file. */
function isChosenByUser({ scope, file }: Setting, path: string, reading: Reading): boolean {
  return scope === 'user' && isAbsolute(path) && !crossesShare(file, reading) && !crossesShare(path, reading);
}

/** With the public key, ssh-keygen signs through a forwarded agent. */
function copySigningKey({ last, reading, result, addFile }: Translation): void {
  const { scope, value = '' } = last.get('user.signingkey') ?? {};
  if (scope !== 'user' || last.get('gpg.format')?.value !== 'ssh' || !/^[~/]/u.test(value)) return;
  const text = readSource(expandHome(value, reading.env).replace(/(?:\.pub)?$/u, '.pub'), reading).toString();
  result.set('user.signingkey', addFile('pub', /^(?:ssh|ecdsa|sk)-\S+ AAAA\S+/u.exec(text)?.[0] ?? ''));
}
