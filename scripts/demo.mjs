// `npm run demo` starts a two-node lab in its own lab directory. `npm run demo -- --down` destroys it.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { cache, program, root } from './lib/checkout.mjs';
import { run } from './lib/run.mjs';

const home = join(root, '.cache', 'demo', 'home');
const example = 'examples/quickstart/paddock.yml';
const downloadManifest = '.cache/demo/paddock.yml';
const downloadVariables = { vm_image: 'u24', vm_mem: '1GiB', vm_disk: '8GiB' };
const nodes = [
  { name: 'meta', address: '10.10.10.10' },
  { name: 'node-1', address: '10.10.10.11' },
];
const env = { ...process.env, PADDOCK_HOME: home, PADDOCK_LAB: undefined, PADDOCK_CACHE: cache };

function print(text) {
  process.stdout.write(`${text}\n`);
}

/** Prints and runs a paddock command. Exits if it fails. */
async function paddock(...args) {
  print(`\n$ paddock ${args.join(' ')}`);
  const { status } = await run([process.execPath, program, ...args], { env, cwd: root, timeoutMs: 3_600_000 });
  if (status !== 0) {
    print(`\nThe demo stopped: paddock ${args[0]} exited with status ${status}.`);
    process.exit(status);
  }
}

/** Returns a value that changes when a node is started, stopped or recreated. */
async function fingerprint() {
  const { status, stdout } = await run([process.execPath, program, 'status', '--json'], {
    env,
    cwd: root,
    capture: true,
  });
  if (status !== 0) return null;
  return JSON.stringify(JSON.parse(stdout).nodes.map(({ name, pid, ssh, observed }) => ({ name, pid, ssh, observed })));
}

async function setUp() {
  const { status } = await run([join(root, 'scripts', 'setup.sh')], {
    env,
    cwd: root,
    timeoutMs: 1_800_000,
    usesTerminal: true,
  });
  if (status !== 0) process.exit(status);
}

/** Returns the example, or a copy that uses a downloaded image if the setup script could not build mini. */
async function selectManifest() {
  const copy = join(root, downloadManifest);
  // An existing copy describes the demo's nodes, and the user may have edited it.
  if (existsSync(copy)) return downloadManifest;
  const info = await run([process.execPath, program, 'image', 'info', 'local-mini', '--json'], {
    env,
    cwd: root,
    capture: true,
  });
  if (info.status === 0 && JSON.parse(info.stdout).image.availability === 'cached') return example;
  print(`Building local-mini needs apt, so the demo downloads the image ${downloadVariables.vm_image}.`);
  const text = readFileSync(join(root, example), 'utf8').replace(/(vm_\w+): .*/gu, (line, name) =>
    name in downloadVariables ? `${name}: ${downloadVariables[name]}` : line,
  );
  mkdirSync(dirname(copy), { recursive: true });
  writeFileSync(copy, text);
  return downloadManifest;
}

async function down() {
  await setUp();
  await paddock('destroy', '--yes');
  print('\nThe demo nodes were destroyed. The next demo reuses any retained disks listed above.');
}

async function up() {
  const started = Date.now();
  await setUp();
  const manifest = await selectManifest();
  const before = await fingerprint();
  await paddock('plan', '-f', manifest);
  await paddock('up', '-f', manifest);
  await paddock('status');
  for (const from of nodes) {
    for (const to of nodes.filter((node) => node !== from)) {
      await paddock('exec', from.name, '--', 'ping', '-c', '1', '-W', '10', to.address);
    }
  }
  const seconds = ((Date.now() - started) / 1000).toFixed(1);
  const unchanged = before !== null && before === (await fingerprint());
  print(
    unchanged
      ? `\nNothing changed: both nodes were already running (${seconds} s).`
      : `\nBoth nodes are up and reach each other by their fixed addresses (${seconds} s).`,
  );
  print('\nTry next, in this directory:');
  const command = `npx paddock --home ${relative(root, home)}`;
  print(`  export PADDOCK_CACHE="$PWD/${relative(root, cache)}"`);
  print(`  ${command} ssh meta`);
  print(`  ${command} exec node-1 -- uname -a`);
  print(`  ${command} plan -f ${manifest}    # after editing that file`);
  print('  npm run demo -- --down');
}

const options = process.argv.slice(2);
if (options.length === 0) await up();
else if (options.length === 1 && options[0] === '--down') await down();
else {
  process.stderr.write(`demo: unknown option ${options.join(' ')}; the only option is --down\n`);
  process.exit(2);
}
