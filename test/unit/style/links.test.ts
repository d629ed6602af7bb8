import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { checkout } from '../../lab/checkout.ts';

const read = (file) => readFileSync(join(checkout, file), 'utf8');
const { files: shipped, scripts } = JSON.parse(read('package.json'));
const topics = ['docs', 'docs/reference', 'docs/dev'].flatMap(pagesIn);
const guides = ['README.md', 'CHANGELOG.md', 'CONTRIBUTING.md', 'SECURITY.md', 'test/README.md', 'bench/README.md'];
const pages = [...guides, ...topics, ...pagesIn('schemas')];

test.each(pages)('the links in %s work in the installed package', (page) => {
  for (const link of relativeLinks(page)) {
    const [path, anchor] = link.split('#');
    const target = path === '' ? page : join(dirname(page), path);
    expect(existsSync(join(checkout, target)), link).toBe(true);
    expect(shipped.includes(target) || shipped.includes(target.split('/')[0]), `${link} is shipped`).toBe(true);
    if (anchor !== undefined) expect(anchors(target), link).toContain(anchor);
  }
});

test('the indexes link to every page', () => {
  const linked = ['docs', 'docs/reference'].flatMap((directory) =>
    relativeLinks(join(directory, 'README.md')).map((link) => join(directory, link)),
  );
  expect(topics.filter((page) => !linked.includes(page))).toEqual([]);
});

test('the manual names only npm scripts and source paths that exist', () => {
  const text = pages.map(read).join('\n');
  expect(Object.keys(scripts)).toEqual(expect.arrayContaining(captures(text, /npm run ([\w:]+)/gu)));
  const paths = captures(text, /`((?:src|test|scripts|bench|\.ci)\/[\w./-]+)`/gu);
  expect(paths.filter((path) => !existsSync(join(checkout, path)))).toEqual([]);
});

function pagesIn(directory) {
  return readdirSync(join(checkout, directory))
    .filter((name) => name.endsWith('.md'))
    .map((name) => join(directory, name));
}

function relativeLinks(page) {
  return captures(prose(page), /\]\((?!https?:)([^)]+)\)/gu);
}

function anchors(page) {
  const headings = captures(prose(page).toLowerCase(), /^#+ (.+)$/gmu);
  return headings.map((heading) => heading.replace(/[^\w -]/gu, '').replaceAll(' ', '-'));
}

function prose(page) {
  return read(page).replace(/```.*?```/gsu, '');
}

function captures(text, pattern) {
  return [...text.matchAll(pattern)].map((match) => match[1]);
}

test('the test guide names existing tests for each directory of the source', () => {
  const [table] = /^\| Changed directory.*?\n\n/msu.exec(read('test/README.md'));
  const pathsIn = (column) =>
    table.split('\n').flatMap((row) => row.split('|')[column]?.match(/(?<=`)[\w./-]+(?=`)/gu) ?? []);
  const directories = ['src', 'qemu'].flatMap((parent) =>
    readdirSync(join(checkout, parent), { withFileTypes: true }).flatMap((entry) =>
      entry.isDirectory() ? `${parent}/${entry.name}` : [],
    ),
  );
  expect(pathsIn(1).sort()).toEqual([...directories, 'ansible', 'vagrant'].sort());
  expect(pathsIn(2).filter((path) => !existsSync(join(checkout, 'test', path)))).toEqual([]);
});
