/** The layers that each directory of src/ may import. A row names only earlier rows, so no two layers import each other. */
const allowedImports = {
  core: [],
  ports: ['core'],
  engine: ['ports', 'core'],
  host: ['ports', 'core'],
  backends: ['host/files', 'host/git', 'host/system', 'ports', 'core'],
  convert: ['core'],
  lab: ['engine', 'backends', 'host', 'convert', 'ports', 'core'],
  ui: ['lab', 'core'],
  operations: ['lab', 'ui', 'engine', 'convert', 'ports', 'core'],
  cli: ['operations', 'lab', 'ui', 'convert', 'ports', 'core'],
  worker: ['operations', 'lab', 'ui', 'ports', 'core'],
  library: ['operations', 'lab', 'ui', 'core'],
};

/** The declarations of the operations. They load only each other and `valueChecks`. */
const specs = 'operations/(define|fields|specs|[^/]+/spec)\\.ts$';

/** The checks of values that the rules of specs share with the manifest. They import nothing. */
const valueChecks = 'core/(image/box-files|provision/timeout)\\.ts$';

/** `remote` is no family: like call.ts, it stands above them, and passes their operations to a server. */
const family = '^src/operations/(?!remote/)([^/]+)/';

/** Each of these files imports every family. */
const dispatchers = '^src/operations/(call|perform)\\.ts$';

const views = '^src/operations/(render|.*[/-]view)\\.ts$';

const directions = Object.entries(allowedImports).map(([layer, targets]) => ({
  name: `${layer}-imports`,
  severity: 'error',
  comment: `${layer} imports only itself${targets.map((target) => `, ${target}`).join('')}`,
  from: { path: `^src/${layer}/` },
  to: { path: '^src/', pathNot: `^src/(${[layer, ...targets].join('|')})/` },
}));

/** A directory of host imports only those before it. */
const hostOrder = [
  'files',
  'system',
  'git',
  'ssh',
  'network',
  'images',
  'state',
  'archive',
  'ansible',
  'provision',
  'checkouts',
  'project',
  'remote',
];

/** The same for backends. `service` is the server, so no code that a command loads can import it. */
const backendsOrder = ['process', 'service-protocol', 'service-client', 'qemu', 'shares', 'network', 'service'];

const orderOf = (layer, order) =>
  order.map((directory, index) => ({
    name: `${layer}-has-an-order`,
    severity: 'error',
    from: { path: `^src/${layer}/${directory}/` },
    to: { path: `^src/${layer}/`, pathNot: `^src/${layer}/(${order.slice(0, index + 1).join('|')})/` },
  }));

/** Packages that are slow to load or easy to misuse, each with the only module that may import it. */
const wrappedPackages = Object.entries({
  execa: '^src/host/system/exec\\.ts$',
  'proper-lockfile': '^src/host/state/wait-queue\\.ts$',
  undici: '^src/host/images/undici\\.ts$',
  ink: '^src/ui/tui/live-view\\.tsx$',
  commander: '^src/cli/parse\\.ts$',
}).map(([name, wrapper]) => ({
  name: `${name}-in-one-place`,
  severity: 'error',
  from: { path: '^src/', pathNot: wrapper },
  to: { path: `^node_modules/${name}/` },
}));

module.exports = {
  forbidden: [
    {
      name: 'no-circular',
      severity: 'error',
      from: {},
      to: { circular: true },
    },
    ...directions,
    ...orderOf('host', hostOrder),
    ...orderOf('backends', backendsOrder),
    {
      name: 'service-stands-apart',
      severity: 'error',
      comment: "commands reach the lab's service only through its client",
      from: { path: '^src/', pathNot: '^src/backends/' },
      to: { path: '^src/backends/service/' },
    },
    ...wrappedPackages,
    {
      name: 'specs-stand-alone',
      severity: 'error',
      from: { path: `^src/${specs}` },
      to: { pathNot: `^src/(${specs}|core/commands/traits\\.ts$|${valueChecks})` },
    },
    {
      name: 'value-checks-stand-alone',
      severity: 'error',
      from: { path: `^src/${valueChecks}` },
      to: {},
    },
    {
      name: 'families-stand-alone',
      severity: 'error',
      comment: 'shared work belongs in the engine or in lab, and context.operations calls another operation',
      from: { path: family },
      to: { path: '^src/operations/[^/]+/', pathNot: '^src/operations/$1/' },
    },
    {
      name: 'families-do-not-dispatch',
      severity: 'error',
      from: { path: family },
      to: { path: dispatchers, dependencyTypesNot: ['type-only'] },
    },
    {
      name: 'dispatch-is-explicit',
      severity: 'error',
      comment: 'the files that families share do not lead to a family',
      from: { path: '^src/operations/[^/]+\\.ts$', pathNot: `${dispatchers}|^src/${specs}` },
      to: { path: family },
    },
    {
      name: 'callers-do-no-work',
      severity: 'error',
      comment: "a family's work is reached only through call.ts, so that the CLI and the library share its rules",
      from: { path: '^src/(cli|worker)/' },
      to: { path: family, pathNot: `^src/${specs}|${views}`, dependencyTypesNot: ['type-only'] },
    },
    {
      name: 'only-views-render',
      severity: 'error',
      from: { path: '^src/operations/', pathNot: `${views}|^src/operations/perform\\.ts$` },
      to: { path: `^src/ui/|${views}` },
    },
    {
      name: 'selection-has-one-entry',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/lab/selection/' },
      to: { path: '^src/lab/selection/', pathNot: '/selection\\.ts$' },
    },
    {
      name: 'core-packages',
      severity: 'error',
      comment: 'core may import only these packages, and of Node.js only node:path',
      from: { path: '^src/core/' },
      to: {
        pathNot: `^((node:)?path$|src/core/|qemu/.*\\.json$|node_modules/(zod|yaml|diff|damerau-levenshtein|ignore|picomatch|semver|string-width|fast-json-stable-stringify|ipaddr\\.js)/)`,
      },
    },
    {
      name: 'convert-is-pure',
      severity: 'error',
      comment: 'the translation of a Vagrantfile or an inventory performs no I/O',
      from: { path: '^src/convert/' },
      to: { dependencyTypes: ['core'], pathNot: '^(node:)?path$' },
    },
    {
      name: 'main-imports-cli',
      severity: 'error',
      from: { path: '^src/[^/]+\\.ts$' },
      to: {
        path: '^src/',
        pathNot: '^src/(cli/|worker/|(lab/version|core/spec/node-version|core/ansible/connection-routes|[^/]+)\\.ts$)',
      },
    },
    {
      name: 'compose-alone-builds',
      severity: 'error',
      from: {
        path: '^src/lab/',
        pathNot: '^src/lab/(compose|compose-state|adapters|remote/adapters)\\.ts$',
      },
      to: { path: '^src/(host|backends)/' },
    },
    {
      name: 'library-imports-types',
      severity: 'error',
      comment:
        "the library runs in the user's process, so it loads only itself, the specs, the version check, birpc and Node.js modules",
      from: { path: '^src/library/' },
      to: {
        pathNot: `^src/(library/|${specs}|core/spec/node-version\\.ts$)|^node_modules/birpc/`,
        dependencyTypesNot: ['type-only', 'core'],
      },
    },
    {
      name: 'views-import-types',
      severity: 'error',
      comment: 'ui and the views render the results of operations, and never call an operation',
      from: { path: `^src/ui/|${views}` },
      to: {
        path: '^src/(lab|operations|engine)/',
        pathNot: `^src/${specs}|${views}`,
        dependencyTypesNot: ['type-only'],
      },
    },
    { name: 'not-to-test', severity: 'error', from: { path: '^src/' }, to: { path: '^test/' } },
    {
      name: 'resolvable',
      severity: 'error',
      from: {},
      to: { couldNotResolve: true, pathNot: '^(react-devtools-core|\\./tui\\.mjs)$' },
    },
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'node', 'default', 'types'],
      extensions: ['.ts', '.tsx', '.js', '.mjs', '.cjs', '.json'],
    },
  },
};
