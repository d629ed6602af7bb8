import { basename, dirname } from 'node:path';
import { fail, ok } from '../../src/core/errors/result.ts';
import type { TemplateStore } from '../../src/ports/templates.ts';
import { type ModelHost, recordEffect } from './model-host.ts';

export const modelTemplateRoot = '/home/u/.cache/paddock/templates';

/** Templates on a model host. All saves share one staging directory. */
export function modelTemplates(host: ModelHost): TemplateStore {
  const filesIn = (directory) => [...host.files].filter(([file]) => dirname(file) === directory);
  const remove = (directory) => {
    for (const [file] of filesIn(directory)) host.files.delete(file);
  };
  return {
    async list() {
      const records = [...host.files].filter(([file]) => basename(file) === 'template.json');
      return ok(
        records.map(([file, text]) => {
          const directory = dirname(file);
          return { id: basename(directory), directory, record: JSON.parse(text), problem: null };
        }),
      );
    },
    async stage() {
      remove(`${modelTemplateRoot}/.temporary`);
      return ok(`${modelTemplateRoot}/.temporary`);
    },
    async publish(directory, id, contents) {
      const failures = recordEffect(host, 'publish template');
      if (failures !== null) return fail(...failures);
      const target = `${modelTemplateRoot}/${id}`;
      remove(target);
      for (const [file, text] of filesIn(directory)) host.files.set(`${target}/${basename(file)}`, text);
      host.files.set(`${target}/template.json`, JSON.stringify(contents));
      remove(directory);
      return ok(undefined);
    },
    remove: async (directory) => ok(remove(directory)),
    digestSecret: (secret) => Buffer.from(secret).toString('hex'),
  };
}
