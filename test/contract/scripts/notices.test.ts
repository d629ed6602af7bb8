import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { buildSync } from 'esbuild';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { renderNotices } from '../../../scripts/lib/notices.mjs';
import { buildCommand } from '../../lab/build-command.ts';
import { checkout } from '../../lab/checkout.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';

const read = (...path) => readFileSync(join(checkout, ...path), 'utf8');

test('the tarball has the version and license of every package in every bundle', async () => {
  buildCommand();
  const directory = temporaryDirectory('paddock-notices-');
  await execa('npm', ['pack', '--pack-destination', directory], { cwd: checkout });
  const tarball = join(directory, readdirSync(directory)[0]);
  const { stdout: notices } = await execa('tar', ['-xOf', tarball, 'package/dist/THIRD-PARTY-NOTICES.txt']);
  const { stdout: listing } = await execa('tar', ['-tf', tarball]);
  const outputs = Object.assign({}, ...JSON.parse(read('.cache/build/metafiles.json')).map((each) => each.outputs));

  const names = new Set();
  for (const bundle of listing.match(/(?<=^package\/)dist\/.*\.[cm]?js$/gm)) {
    expect(Object.keys(outputs)).toContain(bundle);
    const files = Object.entries(outputs[bundle].inputs).filter(([, input]) => input.bytesInOutput > 0);
    const packages = new Set(files.flatMap(([file]) => file.match(/.*node_modules\/(?:@.*?\/)?.*?\//) ?? []));
    for (const path of packages) {
      const { name, version, license } = JSON.parse(read(path, 'package.json'));
      names.add(name);
      const entry = notices.split('\n').find((line) => line.startsWith(`${name} ${version} (${license})`));
      expect(entry, name).toContain(bundle.replace('dist/', ''));
      const section = notices.split(/^={80}\n/m).find((text) => text.startsWith(`${name} ${version}\n`));
      const file = readdirSync(join(checkout, path)).find((each) => /^licen[cs]e/i.test(each));
      const terms = file === undefined ? read('scripts/licenses', `${license}.txt`) : read(path, file);
      expect(section, name).toContain(terms.replaceAll('\r\n', '\n').trim());
    }
  }
  expect([...names]).toEqual(expect.arrayContaining(['yaml', 'react', 'undici', 'yoga-layout']));
});

/** The notices of a bundle that includes `lib/index.js` of one package. */
function noticesFor(fields, files) {
  const root = temporaryDirectory('paddock-notices-');
  const manifest = JSON.stringify({ name: '@scope/part', version: '1.2.3', main: 'lib/index.js', ...fields });
  for (const [name, text] of Object.entries({ 'package.json': manifest, 'lib/index.js': 'run();', ...files })) {
    const path = join(root, 'node_modules/@scope/part', name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  }
  const stdin = { contents: 'import "@scope/part"', resolveDir: root };
  const { metafile } = buildSync({ absWorkingDir: root, stdin, bundle: true, metafile: true, outfile: 'out.js' });
  return renderNotices(root, [metafile]);
}

test.each([
  ['no license field', {}, { LICENSE: 'terms' }],
  ['no right of use', { license: 'UNLICENSED' }, { LICENSE: 'terms' }],
  ['no license text', { license: 'MIT' }, {}],
  ['only a NOTICE file', { license: 'Apache-2.0' }, { NOTICE: 'credits' }],
  ['a copyright line and unknown terms', { license: 'Other' }, { 'lib/index.js': '/* Copyright holder */ run();' }],
])('a package with %s fails the build', (_, fields, files) => {
  expect(() => noticesFor(fields, files)).toThrow('@scope/part 1.2.3');
});

test('NOTICE files, licenses of subdirectories and legal comments are included', () => {
  const files = { LICENSE: 'main terms', NOTICE: 'credits', 'lib/COPYING': 'other terms' };
  const notices = noticesFor({ license: 'Apache-2.0' }, { ...files, 'lib/index.js': '/*! copied code */ run();' });
  for (const text of [...Object.values(files), '/*! copied code */']) expect(notices).toContain(text);
});
