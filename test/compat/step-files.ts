import { execFileSync } from 'node:child_process';
import { chmodSync, linkSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const directories = {
  tree: 0o755,
  'tree/.git': 0o755,
  'tree/closed': 0o700,
  'tree/closed/shared': 0o2775,
  'tree/sticky': 0o1777,
  'hard-links': 0o750,
  'with-secret': 0o755,
};

const files = {
  'tree/.git/HEAD': 0o644,
  'tree/Zürich 1': 0o644,
  'tree/closed.txt': 0o666,
  'tree/closed/shared/read-only': 0o444,
  'tree/group-program': 0o654,
  'tree/private': 0o600,
  'tree/program': 0o750,
  'tree/setuid': 0o4755,
  'hard-links/first': 0o640,
  'with-secret/settings': 0o644,
  'with-secret/token': 0o600,
};

const links = {
  'file-link': 'tree/private',
  'tree-link': 'tree',
  'tree/to-file': 'private',
  'tree/to-directory': 'closed',
  'tree/to-outside': '../crlf.sh',
  'tree/dangling': '/no/such/file',
};

/** Writes the files of `manifests/steps.yml`, whose modes Git cannot store. The recorded digests depend on all of them. */
export function writeStepFiles(project: string) {
  const at = (name: string) => join(project, name);
  for (const name of Object.keys(directories)) mkdirSync(at(name));
  for (const name of Object.keys(files)) writeFileSync(at(name), `contents of ${name}\n`);
  for (const [name, target] of Object.entries(links)) symlinkSync(target, at(name));
  linkSync(at('hard-links/first'), at('hard-links/second'));
  execFileSync('mkfifo', [at('tree/pipe')]);
  writeFileSync(at('tree/empty'), '');
  writeFileSync(at('crlf.sh'), '\uFEFFecho script >>ran\r\n');
  writeFileSync(at('site.yml'), '- { hosts: all, gather_facts: false, tasks: [{ raw: echo playbook >>ran }] }\n');
  for (const [name, mode] of Object.entries({ ...directories, ...files, 'tree/empty': 0o644 }))
    chmodSync(at(name), mode);
}
