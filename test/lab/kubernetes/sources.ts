// Stands in for dl.k8s.io, registry.k8s.io and Debian's mirrors, with programs from conda-forge and Debian.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startServer } from '../network/company-network.ts';
import { prepareCondaPackage } from '../packages/conda-package.ts';
import { downloadPackages } from '../packages/package-proxy.ts';

const version = '1.34.3';
/** Neither source has the etcd 3.6 of the example. */
const etcdVersion = '3.5.16-0';
const port = 8080;
/** A node with a `vm_internet` list reaches the host's loopback interface at the gateway's address. */
const server = `10.0.2.4:${port}`;

const userData = `#cloud-config
write_files:
  - path: /etc/apt/test.list
    content: deb [trusted=yes] http://${server}/debian/ ./
  - path: /etc/apt/apt.conf.d/90test-source
    content: |
      Dir::Etc::SourceList "test.list";
      Dir::Etc::SourceParts "/dev/null";
  - path: /etc/containerd/certs.d/registry.k8s.io/hosts.toml
    content: |
      server = "http://${server}"
      [host."http://${server}"]
`;

/** The packaged CoreDNS predates the `disable` option of the cache plugin, which kubeadm's Corefile uses. */
const startCoreDns = 'grep -v disable "$1" >/dev/shm/Corefile && exec coredns -conf /dev/shm/Corefile';

/**
 * Serves the sources on the loopback interface of the lab's network, and points the example in the lab's folder at them.
 * `suite` is the image's Debian release, if it is not that of local-debian. Returns the server and the host's kubectl.
 */
export async function serveKubernetes(lab, image, suite?: string) {
  const root = join(lab.folder, 'sources');
  const programs = prepareCondaPackage('kubernetes-server', version);
  const kubectl = join(prepareCondaPackage('kubernetes-client', version), 'kubectl');
  const release = join(root, 'release', `v${version}`, 'bin', 'linux', 'amd64');
  mkdirSync(release, { recursive: true });
  for (const name of ['kubeadm', 'kubelet']) symlinkSync(join(programs, name), join(release, name));
  symlinkSync(kubectl, join(release, 'kubectl'));
  const packages = ['containerd', 'containernetworking-plugins', 'curl', 'iptables'];
  symlinkSync(downloadPackages(packages, suite), join(root, 'debian'));
  buildImages(root, programs);

  const overrides = {
    vm_image: image,
    vm_internet: ['packages', server],
    vm_user_data: 'user-data.yml',
    vm_env: { KUBERNETES_URL: `http://${server}/release`, ETCD_VERSION: etcdVersion },
  };
  writeFileSync(join(lab.folder, 'user-data.yml'), userData);
  mkdirSync(join(lab.folder, 'group_vars'));
  writeFileSync(join(lab.folder, 'group_vars', 'all.yml'), JSON.stringify(overrides));
  return { kubectl, ...(await startServer(lab, join(import.meta.dirname, 'server.program.ts'), [root, `${port}`])) };
}

/** Each image has a shared layer with libc, BusyBox and iptables, and at most one further program. */
function buildImages(root, programs) {
  const unpack = `mkdir base etcd blobs
    for file in "$0"/*.deb; do dpkg-deb -x "$file" base; done
    rm -r base/usr/share base/usr/lib/*/gconv
    mkdir -p base/bin base/tmp
    busybox=$(cd base && find . -name busybox -type f)
    for name in sh grep hostname httpd ping sleep timeout wget; do ln -s "/$busybox" base/bin/$name; done
    for name in iptables iptables-save iptables-restore; do ln -s xtables-nft-multi base/usr/sbin/$name; done
    [ -e base/lib64 ] || ln -s usr/lib64 base/lib64
    dpkg-deb -x "$1"/etcd-server_*.deb etcd`;
  const repositories = [downloadPackages(['busybox', 'iptables']), downloadPackages(['etcd-server'], 'trixie')];
  execFileSync('sh', ['-ec', unpack, ...repositories], { cwd: root });

  const store = (type, bytes) => {
    const digest = `sha256:${createHash('sha256').update(bytes).digest('hex')}`;
    writeFileSync(join(root, 'blobs', digest), bytes);
    return { mediaType: `application/vnd.oci.image.${type}`, digest, size: Buffer.byteLength(bytes) };
  };
  const layer = (...args) =>
    store('layer.v1.tar', execFileSync('tar', ['-c', '--owner=0', '--group=0', ...args], { maxBuffer: 2 ** 28 }));
  const program = (directory, name) => layer('-C', directory, '--transform=s|^|usr/local/bin/|', name);
  const base = layer('-C', join(root, 'base'), '.');
  const publish = (name, tag, ownLayers, entrypoint?: string[]) => {
    const layers = [base, ...ownLayers];
    const settings = {
      ...{ architecture: 'amd64', os: 'linux' },
      config: { Env: ['PATH=/usr/local/bin:/usr/sbin:/bin'], Entrypoint: entrypoint },
      rootfs: { type: 'layers', diff_ids: layers.map(({ digest }) => digest) },
    };
    const config = store('config.v1+json', JSON.stringify(settings));
    const { digest } = store('manifest.v1+json', JSON.stringify({ schemaVersion: 2, config, layers }));
    const directory = join(root, 'v2', name);
    mkdirSync(join(directory, 'manifests'), { recursive: true });
    symlinkSync(join(root, 'blobs'), join(directory, 'blobs'));
    for (const key of [tag, digest]) symlinkSync(join(root, 'blobs', digest), join(directory, 'manifests', key));
  };

  for (const name of ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'kube-proxy'])
    publish(name, `v${version}`, [program(programs, name)]);
  publish('etcd', etcdVersion, [program(join(root, 'etcd', 'usr', 'bin'), 'etcd')]);
  const coreDns = program(prepareCondaPackage('coredns', '1.8.4'), 'coredns');
  publish('coredns/coredns', 'v1.12.1', [coreDns], ['sh', '-c', startCoreDns]);
  publish('pause', '3.10.1', [], ['sh', '-c', 'trap exit TERM; sleep inf & wait']);
  publish('e2e-test-images/busybox', '1.36.1-1', []);
}
