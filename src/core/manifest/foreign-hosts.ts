// Recognizes the inventory hosts that a Linux node with SSH cannot stand in for.
import { isLocalConnection } from './this-computer.ts';

const linuxConnections = ['ssh', 'smart', 'paramiko', 'paramiko_ssh', 'libssh', 'mitogen_ssh'];

/** Each test takes the name of a plugin, without its collection. */
const foreignValues: Readonly<Record<string, (plugin: string) => boolean>> = {
  ansible_connection: (plugin) => !linuxConnections.includes(plugin) && !isLocalConnection(plugin),
  ansible_network_os: () => true,
  ansible_shell_type: (plugin) => plugin === 'powershell' || plugin === 'cmd',
  ansible_become_method: (plugin) => plugin === 'runas' || plugin === 'enable',
};

/**
 * Says why a host is not a Linux server with SSH, for example `ansible_connection is winrm`. Returns null if no variable
 * shows that. A template shows nothing.
 */
export function describeForeignHost(variable: (name: string) => string | undefined): string | null {
  for (const [name, isForeign] of Object.entries(foreignValues)) {
    const value = variable(name)?.trim() ?? '';
    if (!/^[\w.-]+$/u.test(value)) continue;
    if (isForeign(value.slice(value.lastIndexOf('.') + 1).toLowerCase())) return `${name} is ${value}`;
  }
  return null;
}
