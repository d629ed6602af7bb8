// Preload it with --require. In a process whose script matches STALL_IN, opening or listing a path that matches STALL_AT
// never finishes, and leaves nothing in the event loop.
const promises = process.getBuiltinModule('node:fs/promises');

if (new RegExp(process.env.STALL_IN, 'u').test(process.argv[1])) {
  const stalled = new RegExp(process.env.STALL_AT, 'u');
  for (const name of ['open', 'readdir', 'readFile', 'stat', 'lstat']) {
    const original = promises[name];
    promises[name] = (path, ...rest) => (stalled.test(path) ? new Promise(() => undefined) : original(path, ...rest));
  }
}
