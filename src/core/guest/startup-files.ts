// The SSH server runs every command through the login shell, whose start-up files can print text and change directory.
// This module keeps both effects away from Paddock's own commands.

const marker = 'paddock: start';
const markerLine = `${marker}\n`;

/** Shell text that returns to the home directory, and marks the end of the start-up output. It also works in fish. */
export const endStartup = `cd; echo '${marker}'`;

/** The start-up output need not end with a newline. Text without a marker is returned whole. */
export function withoutStartupOutput(stdout: string): string {
  const index = stdout.indexOf(markerLine);
  return index === -1 ? stdout : stdout.slice(index + markerLine.length);
}

/** Returns a function that takes each chunk of stdout, and returns the part of it that follows the marker. */
export function createStartupFilter(): (chunk: string) => string {
  let hasStarted = false;
  let tail = '';
  return (chunk) => {
    if (hasStarted) return chunk;
    const text = tail + chunk;
    tail = text.slice(-markerLine.length);
    hasStarted = text.includes(markerLine);
    return hasStarted ? withoutStartupOutput(text) : '';
  };
}
