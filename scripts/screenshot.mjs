// `npm run screenshot` runs `up` and `clone` on the README's manifest, and draws their output as docs/up-and-clone.svg.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { cache, program, root } from './lib/checkout.mjs';

const characterWidth = 8.5;
const lineHeight = 19;
const margin = 20;

execFileSync(process.execPath, [join(root, 'scripts', 'build.mjs'), '--if-stale']);
const work = mkdtempSync(join(tmpdir(), 'lab-'));
const [, manifest] = /```yaml\n(.*?)```/su.exec(readFileSync(join(root, 'README.md'), 'utf8'));
// The mini image and software emulation work on every host.
writeFileSync(
  join(work, 'paddock.yml'),
  manifest.replace('u24', 'local-mini\n    vm_accel: tcg').replace('1GiB', '256MiB'),
);
try {
  paddock('image', 'build', 'mini');
  const shown = ['up', 'clone copy']
    .map((line) => `$ paddock ${line}\n${withoutProgress(paddock(...line.split(' ')))}`)
    .join('\n');
  if ([root, work].some((path) => shown.includes(path))) throw new Error(`the output shows a local path:\n${shown}`);
  writeFileSync(join(root, 'docs', 'up-and-clone.svg'), render(shown.trimEnd().split('\n')));
} finally {
  for (const { name } of JSON.parse(paddock('list', '--json')).labs) paddock('purge', '--yes', '--lab', name);
  rmSync(work, { recursive: true });
}

/** A terminal redraws these lines in place. */
function withoutProgress(output) {
  return output.replaceAll(/^\S+: (?:waiting for|step .*: running|\w+ing ).*\n/gmu, '');
}

/** Returns stdout and stderr in the order in which they were written. */
function paddock(...args) {
  const env = { ...process.env, HOME: work, PADDOCK_HOME: undefined, PADDOCK_CACHE: cache };
  const options = { cwd: work, env, encoding: 'utf8', timeout: 10 * 60_000 };
  return execFileSync('sh', ['-c', 'exec "$@" 2>&1', 'sh', process.execPath, program, ...args], options);
}

function render(lines) {
  const width = Math.ceil(Math.max(80, ...lines.map((line) => line.length)) * characterWidth) + 2 * margin;
  const height = lines.length * lineHeight + 2 * margin;
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}">
<title>Output of paddock up and paddock clone</title>
<rect width="${width}" height="${height}" rx="8" fill="#171b22"/>
<g font-family="DejaVu Sans Mono, Menlo, Consolas, monospace" font-size="14">
${lines.map(renderLine).join('\n')}
</g>
</svg>
`;
}

function renderLine(line, index) {
  const color = { $: '#7cc4ff', '+': '#7fd88f' }[line.trimStart()[0]] ?? '#d8dee6';
  const text = line.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
  return `<text x="${margin}" y="${margin + 14 + index * lineHeight}" fill="${color}" xml:space="preserve">${text}</text>`;
}
