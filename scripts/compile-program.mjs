// Writes dist/program.cache, V8's code cache, after running the commands whose startup time matters most.
// Fails for a bundle that the loader would misread.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const [loader, dist] = process.argv.slice(2);
const { loadProgram } = createRequire(import.meta.url)(loader);

// esbuild escapes strings, but leaves regular expressions and tagged templates as they are.
const source = readFileSync(join(dist, 'program.cjs'), 'utf8');
const offset = source.search(/\P{ASCII}/u);
if (offset >= 0) {
  const excerpt = source.slice(Math.max(0, offset - 40), offset + 40);
  process.stderr.write(
    `error: program.cjs is loaded as ASCII, so write the other character as a \\u escape in: ${excerpt}\n`,
  );
  process.exit(1);
}

const hosts = [10, 11, 12].map((last) => `    10.10.10.${last}: { nodename: node-${last}, vm_mem: 256MiB }`);
const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_accel: tcg }
  hosts:
${hosts.join('\n')}
`;

/** Warm-up commands and their allowed exit statuses. They run without QEMU. */
const lines = [
  [['plan'], [0]],
  [['plan', '--json'], [0]],
  [['validate'], [0]],
  [['status'], [0]],
  // Exercises process spawning, with the failing stub programs below.
  [['doctor'], [0, 1, 3]],
];
const programs = ['qemu-system-x86_64', 'qemu-system-aarch64', 'qemu-img', 'virtiofsd', 'ssh', 'ssh-keygen'];

const folder = mkdtempSync(join(tmpdir(), 'paddock-compile-'));
process.on('exit', () => rmSync(folder, { recursive: true, force: true }));
writeFileSync(join(folder, 'paddock.yml'), manifest);
process.chdir(folder);
mkdirSync('bin');
for (const name of programs) writeFileSync(join('bin', name), '#!/bin/sh\nexit 1\n', { mode: 0o755 });
process.env.PATH = `${join(folder, 'bin')}:${process.env.PATH}`;
process.env.PADDOCK_HOME = join(folder, 'home');
delete process.env.PADDOCK_LAB;
process.env.PADDOCK_CACHE = join(folder, 'cache');

const output = [];
process.stderr.write = (text, ...rest) => {
  output.push(text);
  if (typeof rest.at(-1) === 'function') rest.at(-1)();
  return true;
};
const program = loadProgram(dist);
for (const [args, allowed] of lines) {
  const status = await program.runProgram(args);
  if (!allowed.includes(status)) throw new Error(`paddock ${args.join(' ')} exited with ${status}: ${output.join('')}`);
}
writeFileSync(join(dist, 'program.cache'), program.createCodeCache());
