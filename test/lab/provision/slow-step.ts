// The cache saves only steps that take longer than a save. This makes a step slow on any machine, without a wait.

/** Shell text for a step. With `skippingClock`, Paddock measures five minutes for it. */
export const slowWork = 'echo five minutes pass';

const hook = `
const now = performance.now.bind(performance);
const write = process.stderr.write.bind(process.stderr);
let skippedMs = 0;
performance.now = () => now() + skippedMs;
process.stderr.write = (text, ...rest) => {
  if (String(text).includes('| five minutes pass')) skippedMs += 300_000;
  return write(text, ...rest);
};`;

/** The environment of a command whose clock advances when it prints the line of `slowWork`. */
export const skippingClock = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(hook)}` };
