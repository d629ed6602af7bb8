// Finds the names of network interfaces in the lines of a project's files.
import type { Reporter } from '../findings.ts';
import type { Line } from '../source-reader.ts';

/** Also matches a fact such as ansible_eth0. */
const interfaceWord = /(?<=^|\W|\bansible_)(?:eth\d{1,2}|en[opsX]\d[a-z\d]{0,11})(?!\w)/gu;
const interfaceSetting = /(?:iface|interface)(?:_name)?\s*[=:]\s*["']?((?:eth|en[ops])\d\w*)/u;
const comment = /^\s*(?:;|\/\/)/u;

export function interfacesIn(text: string): readonly string[] {
  return comment.test(text) ? [] : (text.match(interfaceWord) ?? []);
}

/** Reports the variables that name an interface, except for the `settled` names. */
export function checkInterfaces(lines: readonly Line[], settled: readonly string[], report: Reporter): void {
  for (const { text, at } of lines) {
    const name = interfaceSetting.exec(text)?.[1];
    if (name !== undefined && !comment.test(text) && !settled.includes(name))
      report.behavior(
        'network',
        name,
        at,
        'is an interface of the real server. With -e or extra_vars, use the value of paddock_private_interface',
      );
  }
}
