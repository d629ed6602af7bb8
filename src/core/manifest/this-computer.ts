// The host names and connections with which Ansible acts on the computer that runs it.

/** Ansible knows these hosts even if no inventory lists them. */
export const localNames: readonly string[] = ['localhost', '127.0.0.1', '::1'];

/** The name of a connection plugin may start with its collection. */
export function isLocalConnection(connection: unknown): boolean {
  return typeof connection === 'string' && /(?:^|\.)(?:mitogen_)?local$/u.test(connection);
}
