// Plays qemu/guest/survey.sh for a guest that is described by plain data.
import { createHash } from 'node:crypto';

export const md5 = (text) => createHash('md5').update(text).digest('hex');

/**
 * `files` maps each path to its text, or to `{ text, mode, ids, modified, changed }`. A path that ends with a slash is a
 * directory. `failing` names a section that fails. Every other key is the output of a section.
 */
export function surveyOutput(call: string, { files = {}, listings = '', failing = '', ...sections }) {
  // The script itself may precede the call.
  const mark = call.match(/@\w+/gu).at(-1);
  const entries = new Map();
  for (const [name, value] of Object.entries({ '/': '', '/etc/': '', ...files })) {
    const { text = '', ...status } = typeof value === 'string' ? { text: value } : value;
    const mode = name.endsWith('/') ? 'drwxr-xr-x' : '-rw-r--r--';
    entries.set(name.replace(/(?<=.)\/$/u, ''), {
      text,
      mode,
      ids: '0:0',
      modified: '1.5',
      changed: md5(text),
      ...status,
    });
  }
  const list = [...entries].map(
    ([path, { mode, ids, target = '', text, modified, changed }]) =>
      `${mark}f\n${mode} ${ids} ${text.length}|${modified}|${changed}|${path}//${target}`,
  );
  const accounts = 'passwd:root:x:0:0::/root:/bin/sh\ngroup:root:x:0:';
  const parts = Object.entries({ accounts, firewall: '', ...sections, files: list.join('') }).map(
    ([name, body]) => `${mark}section\n${body}${mark}end\n${name} ${name === failing ? '1\nbroken' : '0\n'}`,
  );
  const answers = {
    send_digests: (paths) =>
      `${mark}digests\n${paths.map((path) => `${md5(entries.get(path).text)}  ${path}\n`).join('')}`,
    send_texts: ([, ...paths]) => paths.map((path) => `${mark}text\n=\0${entries.get(path).text}`).join(''),
    send_listings: () => `${mark}listings\n${listings}`,
  };
  const answer = (line) => {
    const [command, ...words] = line.replaceAll("'", '').split(' ');
    return answers[command]?.(words);
  };
  return {
    first: `${parts.join('')}${mark}ready\n${mark}`,
    answer: (request) => `${request.split('\n').map(answer).join('')}${mark}done\n${mark}`,
  };
}

/** A guest that is null loses its connection. */
export async function modelSurvey({ stdin, finalInput, onOutput }, guest = {}): Promise<number> {
  const { first, answer } = surveyOutput(Buffer.from(stdin).toString(), guest ?? {});
  await onOutput({ from: 'stdout', text: first });
  if (guest === null) return 255;
  await onOutput({ from: 'stdout', text: answer(await finalInput) });
  return 0;
}
