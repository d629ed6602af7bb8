const macs = { dmz: '52:54:00:12:34:56', trunk: '52:54:00:12:34:57' };

const layout = `vm_interface: eth2
      vm_nics:
        - { network: dmz, name: eth1, mac: ${macs.dmz}, address: [192.168.1.1/28, "fd00:1::1/80"] }
        - { network: trunk, name: swp1, mac: ${macs.trunk} }
        - { network: lan, address: 172.16.0.0/31 }`;

const step = `{ name: interface, rerun: always, run: 'echo $PADDOCK_INTERFACE >/var/tmp/interface' }`;

export function nicManifest(vars: string, nics = layout): string {
  return `all:
  vars: { vm_cpu: 1, vm_disks: [], vm_domain: lab.test, node_admin_username: vagrant, node_admin_uid: 1000, vm_mtu: 1600, ${vars}, vm_provision: [${step}] }
  hosts:
    10.10.10.10:
      nodename: router
      ${nics}
`;
}
