// The project's own lint rules, as an Oxlint plugin. Each rule forbids the syntax that its selectors match.
const forbid = (message, ...selectors) => ({
  create: (context) => ({ [selectors.join(', ')]: (node) => context.report({ node, message }) }),
});

export default {
  meta: { name: 'paddock' },
  rules: {
    'zod-namespace': forbid(
      "Write import * as z from 'zod': the named import takes ten times as long to load.",
      'ImportDeclaration[source.value="zod"] > ImportSpecifier',
    ),
    'named-exports': forbid('Use named exports.', 'ExportDefaultDeclaration'),
    'no-barrels': forbid('No barrels: import from the defining module.', 'ExportAllDeclaration'),
    // Each branded type is created in one module. A cast elsewhere would bypass the checks that the type represents.
    'no-forged-permits': forbid(
      'Authorized and Running values must come from the module that creates them. Do not cast.',
      'TSAsExpression TSTypeReference[typeName.name=/^(Authorized|Running)$/]',
    ),
    'pure-core': forbid(
      'Core code must take the time and random values as input.',
      'MemberExpression[object.name="Date"][property.name="now"]',
      'NewExpression[callee.name="Date"][arguments.length=0]',
      'MemberExpression[object.name="Math"][property.name="random"]',
    ),
  },
};
