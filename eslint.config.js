import tseslint from 'typescript-eslint';

const casts = ['Authorized', 'Running'];

const zodByName = {
  selector: 'ImportDeclaration[source.value="zod"] > ImportSpecifier',
  message: "Write import * as z from 'zod': the named import takes ten times as long to load.",
};

const defaultExport = {
  selector: 'ExportDefaultDeclaration',
  message: 'Use named exports.',
};

const reExportAll = { selector: 'ExportAllDeclaration', message: 'No barrels: import from the defining module.' };

const everywhere = [zodByName, defaultExport, reExportAll];

/** Each branded type is created in one module. A cast elsewhere would bypass the checks that the type represents. */
const forging = casts.map((name) => ({
  selector: `TSAsExpression TSTypeReference[typeName.name="${name}"]`,
  message: `${name} values must come from the module that creates them. Do not cast.`,
}));

const effectsInCore = [
  {
    selector: 'MemberExpression[object.name="Date"][property.name="now"]',
    message: 'Core code must take the time as input.',
  },
  {
    selector: 'NewExpression[callee.name="Date"][arguments.length=0]',
    message: 'Core code must take the time as input.',
  },
  {
    selector: 'MemberExpression[object.name="Math"][property.name="random"]',
    message: 'Core code must take random values as input.',
  },
];

export default tseslint.config(
  { ignores: ['dist/**', 'node_modules/**', '.cache/**', 'coverage/**'] },
  ...tseslint.configs.strictTypeChecked,
  {
    languageOptions: { parserOptions: { projectService: true, tsconfigRootDir: import.meta.dirname } },
    linterOptions: { reportUnusedDisableDirectives: 'error' },
    rules: {
      'max-depth': ['error', 3],
      'max-params': ['error', 4],
      eqeqeq: 'error',
      'no-console': 'error',
      'no-restricted-syntax': ['error', ...everywhere, ...forging],
      '@typescript-eslint/consistent-type-imports': 'error',
      '@typescript-eslint/switch-exhaustiveness-check': ['error', { considerDefaultExhaustiveForUnions: true }],
      '@typescript-eslint/no-unused-vars': ['error', { argsIgnorePattern: '^_', varsIgnorePattern: '^_' }],
      '@typescript-eslint/restrict-template-expressions': [
        'error',
        { allowNumber: true, allowAny: false, allowBoolean: false, allowNullish: false, allowRegExp: false },
      ],
      // An empty interface that extends another can still be a useful name.
      '@typescript-eslint/no-empty-object-type': ['error', { allowInterfaces: 'with-single-extends' }],
    },
  },
  {
    files: ['src/core/**'],
    rules: {
      'no-restricted-globals': [
        'error',
        'process',
        'console',
        'Buffer',
        'setTimeout',
        'setInterval',
        'performance',
        'crypto',
      ],
      'no-restricted-syntax': ['error', ...everywhere, ...forging, ...effectsInCore],
    },
  },
  {
    files: ['src/core/plan/authorize*.ts', 'src/core/plan/steps.ts'],
    rules: { 'no-restricted-syntax': ['error', ...everywhere, ...effectsInCore] },
  },
  {
    files: ['src/engine/runtime/step-runner.ts'],
    rules: { 'no-restricted-syntax': ['error', ...everywhere] },
  },
  {
    // Tests may cast to branded types to exercise an effect without the authorization flow.
    files: ['test/**'],
    // Table-driven tests receive each row as parameters.
    rules: {
      'no-restricted-syntax': ['error', ...everywhere],
      '@typescript-eslint/no-non-null-assertion': 'off',
      'max-params': 'off',
    },
  },
  // Only the source is type-checked. Tests and scripts get the rules that need no types.
  { ...tseslint.configs.disableTypeChecked, ignores: ['src/**'] },
  { files: ['*.config.{js,ts}'], rules: { 'no-restricted-syntax': 'off' } },
);
