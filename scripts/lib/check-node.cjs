// Ends a script that runs on an old Node.js. Scripts run before the build, so this repeats src/core/spec/node-version.ts.
const version = process.version.slice(1);
const [major, minor] = version.split('.').map(Number);

if (!(major > 22 || (major === 22 && minor >= 3) || (major === 20 && minor >= 19))) {
  process.stderr.write(
    `error: Paddock cannot run on Node.js ${version}: install Node.js 20.19 or a later LTS release, or install Paddock from its .deb, .rpm or .tar.gz package, which includes Node.js\n`,
  );
  process.exit(3);
}
