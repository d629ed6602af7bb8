import { basename, dirname } from 'node:path';
import { fail, ok } from '../../src/core/errors/result.ts';
import type { TemplateStore } from '../../src/ports/templates.ts';
import { type ModelHost, recordEffect } from './model-host.ts';
import { modelCache, modelUserHome } from './model-paths.ts';

export const modelTemplateRoot = `${modelCache}/templates`;
export const modelTemplateBytes = 1000;
/** A test sets the budget by writing this file of the model host. */
export const modelBudgetFile = `${modelUserHome}/budget`;

/** Templates on a model host. All saves share one staging directory. */
export function modelTemplates(host: ModelHost): TemplateStore {
  const filesIn = (directory) => [...host.files].filter(([file]) => dirname(file) === directory);
  const remove = (directory) => {
    for (const [file] of filesIn(directory)) host.files.delete(file);
  };
  const markUsed = (directory) => {
    const uses = [...host.files].flatMap(([file, text]) => (basename(file) === 'used' ? Number(text) : []));
    host.files.set(`${directory}/used`, String(Math.max(0, ...uses) + 1));
  };
  return {
    async list() {
      const records = [...host.files].filter(([file]) => basename(file) === 'template.json');
      return ok(
        records.map(([file, text]) => {
          const directory = dirname(file);
          const record = JSON.parse(text);
          const usedAtMs = Number(host.files.get(`${directory}/used`));
          return { id: basename(directory), directory, record, problem: null, bytes: modelTemplateBytes, usedAtMs };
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
      markUsed(target);
      remove(directory);
      return ok(undefined);
    },
    markUsed: async (directory) => markUsed(directory),
    budgetBytes: () => ok(Number(host.files.get(modelBudgetFile) ?? 100 * modelTemplateBytes)),
    remove: async (directory) => ok(remove(directory)),
    digestSecret: (secret) => Buffer.from(secret).toString('hex'),
  };
}
