import { join } from 'node:path';
import { parse } from 'yaml';
import { translateInventory } from '../../../src/convert/inventory/translate.ts';
import { parseManifest } from '../../../src/core/manifest/inventory.ts';
import { resolveManifest } from '../../../src/core/manifest/resolve.ts';
import { inspectPath, listNames } from '../../../src/host/project/ruby.ts';
import { valueOf } from '../../unit/engine/lab.ts';
import { writeProject } from '../vagrant/convert.ts';

/** A string stands for the file `hosts`, with ` / ` between its lines. */
export function translate(files, { from = 'hosts', playbooks = [], ...options } = {}) {
  const { root, home } = writeProject(typeof files === 'string' ? { hosts: files.replaceAll(' / ', '\n') } : files);
  const request = {
    ...{ from: join(root, from), manifest: join(root, 'paddock.yml'), limit: '', network: null },
    ...{ image: 'd13', imageBytes: 0, cpus: null, memoryBytes: null, machine: { cpus: 8, memoryBytes: 16 * 2 ** 30 } },
    playbooks: playbooks.map((path) => join(root, path)),
    ...options,
  };
  return {
    root,
    ...translateInventory({ root, userHome: home, inspect: inspectPath, list: listNames }, request),
  };
}

/** Requires a valid manifest. `nodes` has the name and address of each node. */
export function convert(files, options = {}) {
  const { text, findings } = valueOf(translate(files, options));
  const lab = valueOf(resolveManifest(valueOf(parseManifest(text, 'paddock.yml'))));
  const ofLevel = (wanted) =>
    findings.filter(({ level }) => level === wanted).map(({ setting, at }) => `${at.file}:${at.line} ${setting}`);
  const nodes = lab.nodes.map(({ spec }) => `${spec.name} ${spec.address}`).join(', ');
  return { ...parse(text).all, text, lab, nodes, findings, differences: ofLevel('behavior'), notes: ofLevel('note') };
}
