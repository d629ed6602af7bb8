// The manifest's JSON Schema, for validation and completion in editors.
import * as z from 'zod';
import { documentedVariables, isVariableName, variableHelp, variableNames } from './variables.ts';

/**
 * Covers names, types and ranges. Only `validate` checks subnets, duplicates and inheritance. Commands do not
 * parse manifests with this schema, because that would take longer than the rest of `plan`.
 */
export function manifestJsonSchema(): unknown {
  const { $schema, ...rest } = z.toJSONSchema(manifestSchema, { target: 'draft-7', reused: 'ref', io: 'input' });
  return { $schema, title: 'Paddock manifest', ...rest };
}

const properties = Object.fromEntries(
  [...documentedVariables].map(([name, descriptor]) => {
    const { meaning, standard } = variableHelp(descriptor);
    const description = standard === null ? meaning : `${meaning} Default: ${standard}.`;
    return [name, descriptor.schema().describe(description).optional()];
  }),
);

/** Unknown variables are allowed unless they begin with `vm_`. */
const allowedNames = { anyOf: [{ not: { pattern: '^vm_' } }, { enum: variableNames }] };

const vars = z
  .looseObject(properties)
  // A refinement is not exported to JSON Schema, so `propertyNames` repeats the rule.
  .refine((found) => Object.keys(found).every((name) => !name.startsWith('vm_') || isVariableName(name)))
  .meta({ propertyNames: allowedNames })
  .nullable();

const host = z.union([z.record(z.string(), vars), z.string()]).nullable();

interface Group {
  readonly hosts?: unknown;
  readonly vars?: unknown;
  readonly children?: Record<string, Group | null> | string | null | undefined;
}

const group: z.ZodType<Group | null> = z.lazy(() =>
  z
    .strictObject({
      hosts: host.optional(),
      vars: vars.optional(),
      children: z
        .union([z.record(z.string(), group), z.string()])
        .nullable()
        .optional(),
    })
    .nullable(),
);

/** The Zod schema from which the JSON Schema is generated. */
export const manifestSchema = z.object({ all: group.optional() }).catchall(z.unknown());
