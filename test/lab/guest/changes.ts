/** One line for each change, such as `files added /etc/motd: mode 0600`. */
export function changeLines({ changes }): string[] {
  return changes.map(({ section, kind, name, details }) =>
    [`${section} ${kind} ${name}`, details.join(', ')].filter(Boolean).join(': '),
  );
}
