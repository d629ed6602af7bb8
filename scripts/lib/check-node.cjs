// Ends a script that runs on an old Node.js. Scripts run before the build, so this repeats src/core/spec/node-version.ts.
const version = process.version.slice(1);
const [major, minor] = version.split('.').map(Number);

if (!(major > 22 || (major === 22 && minor >= 3) || (major === 20 && minor >= 19))) {
  process.stderr.write(
    `error: Paddock cannot run on Node.js ${version}: install Node.js 24, or install Paddock from its .deb, .rpm or .tar.gz package, which includes Node.js. Versions before 20.19 and from 21.0 to 22.2 are refused, and 20 has reached its end of life\n`,
  );
  process.exit(3);
}
