// Renders the library's types of a manifest, of the options of operations and of the reason codes.
import { readFileSync } from 'node:fs';
import { failureTexts } from '../../../src/core/errors/reasons.ts';
import { publishedSchemas } from '../../../src/core/report/schemas.ts';
import { optionFields } from '../../../src/library/arguments.ts';

export function libraryTypes(): string {
  const root = publishedSchemas['manifest.schema.json']();
  const resolve = (schema) => {
    if (schema.$ref !== undefined) return resolve(root.definitions[schema.$ref.split('/').at(-1)]);
    return schema.allOf !== undefined && schema.type === undefined ? resolve(schema.allOf[0]) : schema;
  };
  const alternatives = (schema) => resolve(schema).anyOf?.flatMap(alternatives) ?? [resolve(schema)];
  const objectOf = (schema) => alternatives(schema).find(({ type }) => type === 'object');
  const group = objectOf(root.properties.all);
  const variables = objectOf(group.properties.vars);
  const names = new Map([
    [root, 'Manifest'],
    [group, 'ManifestGroup'],
    [variables, 'ManifestVariables'],
    [objectOf(variables.properties.vm_provision), 'ManifestStep'],
    [objectOf(variables.properties.vm_env), 'ManifestEnvironment'],
  ]);

  function union(schema) {
    const options = alternatives(schema);
    const list = options.find(({ type }) => type === 'array');
    const types = new Set(options.filter((each) => each !== list).map((each) => names.get(each) ?? single(each)));
    const others = [...types].join(' | ');
    if (list === undefined) return others;
    const item = union(list.items);
    return item === others ? `OneOrMany<${item}>` : [`readonly (${item})[]`, ...types].join(' | ');
  }

  // A choice is a string, because a manifest accepts it in any case.
  function single(schema) {
    if (schema.type !== 'object') return schema.type === 'integer' ? 'number' : (schema.type ?? 'unknown');
    const members = [];
    for (const [name, property] of Object.entries(schema.properties ?? {})) {
      const { description } = { ...root.definitions[property.$ref?.split('/').at(-1)], ...property };
      if (description !== undefined) members.push(`/** ${description.replaceAll('*/', '*\\/')} */`);
      members.push(`readonly ${name}${schema.required?.includes(name) ? '' : '?'}: ${union(property)};`);
    }
    if (schema.additionalProperties) members.push(`readonly [name: string]: ${union(schema.additionalProperties)};`);
    return `{\n${members.join('\n').replaceAll(/^/gmu, '  ')}\n}`;
  }

  const reasons = Object.keys(failureTexts).toSorted();
  return [
    '// Made by `npm run generate` from the manifest schema, the specs of the operations and the error catalog.',
    ...[...names].map(([schema, name]) => `export interface ${name} ${single(schema)}`),
    'type OneOrMany<T> = T | readonly T[];',
    ...operationOptions(),
    `/** Later versions may add codes. */\nexport type ReasonCode =${reasons.map((code) => `\n  | '${code}'`).join('')};\n`,
  ].join('\n\n');
}

/** Covers the operations that the public interface names. An option that is the same in most of them is written once. */
function operationOptions() {
  const source = readFileSync(new URL('../../../src/library/public-api.ts', import.meta.url), 'utf8');
  const names = [...new Set([...source.matchAll(/\bOptions<'([^']+)'>/gu)].map((match) => match[1]))].toSorted();
  const member = ([key, { doc, description, library }]) => [
    `/** ${doc ?? `${description.replaceAll(/--([\w-]+)/gu, (_, flag) => `\`${flag}\``)}.`} */`,
    `readonly ${key}?: ${library.type} | undefined;`,
  ];
  const all = names.flatMap((name) => optionFields(name));
  const repeated = all.filter(([, field], index) => all.findIndex(([, other]) => other === field) !== index);
  const shared = new Map(repeated);
  const indent = (lines) => lines.map((line) => `  ${line}`);
  const rows = names.flatMap((name) => {
    const common = optionFields(name).filter(([option, field]) => shared.get(option) === field);
    const own = optionFields(name).filter(([option, field]) => shared.get(option) !== field);
    const key = /\W/u.test(name) ? `'${name}'` : name;
    const picked = `${key}: Pick<SharedOptions, ${common.map(([option]) => `'${option}'`).join(' | ')}>`;
    if (own.length === 0) return [`${picked};`];
    return [common.length === 0 ? `${key}: {` : `${picked} & {`, ...indent(own.flatMap(member)), '};'];
  });
  return [
    ['interface SharedOptions {', ...indent([...shared].flatMap(member)), '}'].join('\n'),
    ['export interface OperationOptions {', ...indent(rows), '}'].join('\n'),
  ];
}
