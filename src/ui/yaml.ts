// YAML output. This is a separate module so that the yaml package loads only when needed.
import { Document, Scalar, visit } from 'yaml';
import { controlCharacters, escapeQuoted } from './format.ts';

/** Serializes a result as YAML that is safe to print even if it contains guest output. */
export function yamlText(value: unknown): string {
  const yaml = new Document(value);
  visit(yaml, {
    Scalar(_, scalar) {
      // YAML supports escapes only in double-quoted strings.
      if (typeof scalar.value === 'string' && scalar.value.search(controlCharacters) !== -1)
        scalar.type = Scalar.QUOTE_DOUBLE;
    },
  });
  return escapeQuoted(yaml.toString());
}
