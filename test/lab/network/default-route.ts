// Checks a guest's default route against the servers of `openOutside`.
import { expect } from 'vitest';

export const download = (address = '192.0.2.9', timeoutSeconds = 60) =>
  `timeout ${timeoutSeconds} bash -c 'exec 3<>/dev/tcp/${address}/8080 && printf "GET /file HTTP/1.0\\r\\n\\r\\n" >&3 && tail -n 1 <&3'`;

/** Uses the guest's `http_proxy`, which must lead to port 3128 of the servers. */
export const downloadByProxy = `timeout 60 bash -c 'exec 3<>/dev/tcp/$(echo \${http_proxy#*//} | tr : /) &&
  printf "GET http://files.test/file HTTP/1.0\\r\\n\\r\\n" >&3 && tail -n 1 <&3'`;

/** Ansible and kubeadm also ask the kernel for its route to an outside address. */
export const printRoute = 'ip -4 route get 192.0.2.9';

export const throughGateway = (address = '10.10.10.10', device = '\\S+') =>
  new RegExp(`via 10.0.2.4 dev ${device} +src ${address} `, 'u');

export const throughManagement = /via 10.0.2.2 dev \S+ +src 10.0.2.15 /u;

export async function expectGateway(guest: (script: string) => Promise<string>, address?: string) {
  const output = await guest(`${printRoute}; ${download()}`);
  expect(output).toMatch(throughGateway(address));
  expect(output).toMatch(/^ok$/mu);
}
