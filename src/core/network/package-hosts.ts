// The download hosts that `packages` stands for in `vm_internet`. The list is untested against the real hosts.
//
// Hosts under which anyone can keep backups or run a service are left out, and buckets have their exact names. These
// registries are therefore incomplete:
// - The Go proxy redirects some downloads to storage.googleapis.com.
// - Most Packagist archives, Gradle's distributions and Ansible Galaxy's roles come from GitHub.
// - registry.k8s.io changes its backends without notice, and Docker Hub may redirect clients in AWS to other buckets.
//
// `mirror.*` and `mirrors.*` are the exception: they match under any domain except those of well-known object stores.
// Registries also accept uploads.

interface PackageHosts {
  /** The distribution or registry. */
  readonly name: string;
  /** The public document or file that names these hosts. */
  readonly source: string;
  /** Entries in their stored form. */
  readonly hosts: readonly string[];
}

const githubAllowlist =
  'https://github.com/github/docs/blob/02ac71cd67f1/content/copilot/reference/copilot-allowlist-reference.md';
const mockTemplates =
  'https://github.com/rpm-software-management/mock/tree/817875207de7/mock-core-configs/etc/mock/templates';

const kubernetesRegions = `af-south-1 ap-east-1 ap-northeast-1 ap-northeast-2 ap-northeast-3 ap-south-1 ap-south-2
  ap-southeast-1 ap-southeast-2 ap-southeast-3 ap-southeast-4 ap-southeast-5 ap-southeast-6
  ap-southeast-7 ca-central-1 ca-west-1 eu-central-1 eu-central-2 eu-north-1 eu-south-1
  eu-south-2 eu-west-1 eu-west-3 il-central-1 me-central-1 mx-central-1 sa-east-1 us-east-1
  us-east-2 us-west-1 us-west-2`.split(/\s+/u);
const kubernetesBuckets = kubernetesRegions.map(
  (region) => `prod-registry-k8s-io-${region}.s3.dualstack.${region}.amazonaws.com`,
);

export const packageHosts: readonly PackageHosts[] = [
  // Distributions
  {
    name: 'Debian',
    source: githubAllowlist,
    hosts: ['deb.debian.org', 'security.debian.org', 'keyring.debian.org', 'debian.map.fastlydns.net'],
  },
  {
    name: 'Debian mirrors',
    source: 'https://github.com/mvo5/squid-deb-proxy/blob/07b35396d3e6/mirror-dstdomain.acl.Debian',
    hosts: ['ftp.debian.org', 'ftp*.debian.org'],
  },
  {
    name: 'Debian archive',
    source: 'https://github.com/debuerreotype/debuerreotype/blob/7de510f470a0/scripts/.debian-mirror.sh',
    hosts: ['archive.debian.org', 'snapshot.debian.org'],
  },
  {
    name: 'Ubuntu',
    source: 'https://github.com/canonical/cloud-init/blob/04eacd06ee60/config/cloud.cfg.tmpl',
    hosts: [
      'archive.ubuntu.com',
      '*.archive.ubuntu.com',
      'security.ubuntu.com',
      'ports.ubuntu.com',
      '*.ports.ubuntu.com',
    ],
  },
  {
    name: 'Ubuntu extras',
    source: 'https://github.com/mvo5/squid-deb-proxy/blob/07b35396d3e6/mirror-dstdomain.acl.Ubuntu',
    hosts: ['archive.canonical.com', 'changelogs.ubuntu.com', 'ddebs.ubuntu.com', 'esm.ubuntu.com'],
  },
  {
    name: 'Ubuntu archive',
    source: 'https://github.com/reproducible-containers/repro-get/issues/11',
    hosts: ['old-releases.ubuntu.com'],
  },
  {
    name: 'Ubuntu PPAs',
    source: 'https://github.com/ansible/ansible/blob/c9ac477e53a9/lib/ansible/modules/apt_repository.py',
    hosts: ['launchpad.net', 'api.launchpad.net', 'ppa.launchpadcontent.net'],
  },
  { name: 'Ubuntu PPAs, older host', source: githubAllowlist, hosts: ['ppa.launchpad.net'] },
  {
    name: 'Ubuntu keyserver',
    source: 'https://github.com/sous-chefs/docker/issues/264',
    hosts: ['keyserver.ubuntu.com', 'keyserver.ubuntu.com:11371'],
  },
  {
    name: 'Snap Store',
    source: 'https://snapcraft.io/docs/reference/administration/network-requirements',
    hosts: ['api.snapcraft.io', '*.snapcraftcontent.com', '*.cdn.snapcraft.io'],
  },
  { name: 'Rocky Linux', source: mockTemplates, hosts: ['mirrors.rockylinux.org', 'dl.rockylinux.org'] },
  {
    name: 'AlmaLinux',
    source: mockTemplates,
    hosts: [
      'mirrors.almalinux.org',
      '*.mirrors.almalinux.org',
      'repo.almalinux.org',
      '*.repo.almalinux.org',
      'vault.almalinux.org',
    ],
  },
  {
    name: 'CentOS Stream',
    source: mockTemplates,
    hosts: ['mirrors.centos.org', 'mirror.stream.centos.org', 'vault.centos.org'],
  },
  {
    name: 'Fedora and EPEL',
    source: githubAllowlist,
    hosts: ['mirrors.fedoraproject.org', 'dl.fedoraproject.org', 'download.fedoraproject.org'],
  },
  {
    name: 'Fedora and EPEL archive',
    source: 'https://github.com/saltstack-formulas/epel-formula/pull/73',
    hosts: ['archives.fedoraproject.org'],
  },
  {
    name: 'Fedora OpenH264 metadata',
    source: 'https://github.com/cisco/openh264/issues/3380',
    hosts: ['codecs.fedoraproject.org'],
  },
  {
    name: 'Fedora OpenH264 packages',
    source: 'https://github.com/cisco/openh264/issues/3729',
    hosts: ['ciscobinary.openh264.org'],
  },
  // dnf picks among changing mirrors and skips those that fail. The source names the mirror lists, not the mirrors.
  { name: 'dnf mirrors', source: mockTemplates, hosts: ['mirror.*', 'mirrors.*'] },
  { name: 'Alpine', source: githubAllowlist, hosts: ['dl-cdn.alpinelinux.org'] },

  // Languages
  {
    name: 'PyPI',
    source: githubAllowlist,
    hosts: ['pypi.org', 'pypi.python.org', 'files.pythonhosted.org', 'bootstrap.pypa.io'],
  },
  { name: 'conda', source: githubAllowlist, hosts: ['conda.anaconda.org', 'repo.anaconda.com', 'repo.continuum.io'] },
  {
    name: 'Node.js, npm and Yarn',
    source: githubAllowlist,
    hosts: ['registry.npmjs.org', 'registry.npmjs.com', 'registry.yarnpkg.com', 'repo.yarnpkg.com', 'nodejs.org'],
  },
  {
    name: 'RubyGems',
    source: githubAllowlist,
    hosts: ['rubygems.org', 'api.rubygems.org', 'index.rubygems.org', 'bundler.rubygems.org'],
  },
  {
    name: 'crates.io and rustup',
    source: githubAllowlist,
    hosts: ['crates.io', 'index.crates.io', 'static.crates.io', 'sh.rustup.rs', 'static.rust-lang.org'],
  },
  { name: 'Go', source: githubAllowlist, hosts: ['proxy.golang.org', 'sum.golang.org'] },
  { name: 'Maven', source: githubAllowlist, hosts: ['repo.maven.apache.org', 'repo1.maven.org'] },
  {
    name: 'Gradle',
    source: 'https://github.com/openrewrite/rewrite/pull/6823',
    hosts: ['services.gradle.org', 'downloads.gradle.org'],
  },
  { name: 'Gradle plugins', source: githubAllowlist, hosts: ['plugins.gradle.org', 'plugins-artifacts.gradle.org'] },
  { name: 'Packagist', source: githubAllowlist, hosts: ['packagist.org', 'repo.packagist.org', 'getcomposer.org'] },
  {
    name: 'NuGet',
    source: githubAllowlist,
    hosts: ['api.nuget.org', 'dist.nuget.org', 'azuresearch-usnc.nuget.org', 'azuresearch-ussc.nuget.org'],
  },
  { name: 'CPAN', source: githubAllowlist, hosts: ['cpan.org', 'www.cpan.org', 'cpan.metacpan.org'] },
  { name: 'MetaCPAN', source: 'https://github.com/metacpan/metacpan-web/issues/2560', hosts: ['fastapi.metacpan.org'] },
  {
    name: 'cpanminus',
    source: 'https://github.com/miyagawa/cpanminus/blob/028c9377c68e/App-cpanminus/lib/App/cpanminus.pm',
    hosts: ['cpanmin.us', 'cpanmetadb.plackperl.org'],
  },
  {
    name: 'Ansible Galaxy',
    source:
      'https://github.com/ansible/aap-docs/blob/66c10517cb0c/downstream/modules/platform/ref-network-ports-protocols-firewalls.adoc',
    hosts: ['galaxy.ansible.com', 'ansible-galaxy-ng.s3.dualstack.us-east-1.amazonaws.com'],
  },

  // Vendors
  { name: 'NodeSource', source: githubAllowlist, hosts: ['deb.nodesource.com'] },
  {
    name: 'NodeSource RPMs',
    source: 'https://github.com/nodesource/distributions/issues/1782',
    hosts: ['rpm.nodesource.com'],
  },
  { name: 'Microsoft', source: githubAllowlist, hosts: ['packages.microsoft.com'] },
  {
    name: 'HashiCorp',
    source: githubAllowlist,
    hosts: ['releases.hashicorp.com', 'apt.releases.hashicorp.com', 'registry.terraform.io'],
  },
  {
    name: 'HashiCorp RPMs',
    source: 'https://github.com/hashicorp/packer/issues/13497',
    hosts: ['rpm.releases.hashicorp.com'],
  },

  // Containers
  { name: 'Google Container Registry', source: githubAllowlist, hosts: ['gcr.io'] },
  { name: 'Docker Hub', source: githubAllowlist, hosts: ['*.docker.io', 'registry.hub.docker.com'] },
  {
    name: 'Docker Hub layers',
    source: 'https://github.com/docker/docs/pull/25122.diff',
    hosts: [
      'production.cloudflare.docker.com',
      'production.cloudfront.docker.com',
      'docker-images-prod.6aa30f8b08e16409b46e0173d6de2f56.r2.cloudflarestorage.com',
    ],
  },
  {
    name: 'Docker Engine',
    source: 'https://github.com/docker/docker-install/blob/60d4787004fe/install.sh',
    hosts: ['download.docker.com', 'get.docker.com'],
  },
  {
    name: 'Quay',
    source: 'https://github.com/openshift/openshift-docs/blob/00a2f2c14d94/modules/configuring-firewall.adoc',
    hosts: ['quay.io', '*.quay.io', 'quayio-production-s3.s3.amazonaws.com'],
  },
  {
    name: 'GitHub Container Registry',
    source:
      'https://github.com/github/docs/blob/02ac71cd67f1/data/reusables/actions/runner-essential-communications.md',
    hosts: ['ghcr.io', 'pkg-containers.githubusercontent.com'],
  },
  {
    name: 'Microsoft Container Registry',
    source: 'https://github.com/microsoft/containerregistry/blob/ba7c2c0b33ae/docs/client-firewall-rules.md',
    hosts: ['mcr.microsoft.com', '*.data.mcr.microsoft.com'],
  },
  {
    name: 'Amazon ECR Public',
    source: 'https://github.com/docker/sbx-releases/issues/525',
    hosts: ['public.ecr.aws', 'd2glxqk2uabbnd.cloudfront.net', 'd5l0dvt14r5h8.cloudfront.net'],
  },
  // The wildcard stands for a region of Google's container registry, which serves the image manifests.
  {
    name: 'Kubernetes images',
    source: 'https://github.com/kubernetes/registry.k8s.io/issues/291',
    hosts: ['registry.k8s.io', '*-docker.pkg.dev'],
  },
  {
    name: 'Kubernetes layers',
    source: 'https://github.com/kubernetes/registry.k8s.io/tree/093d55a66ded/cmd/archeio',
    hosts: [
      'd1be1w964nk82h.cloudfront.net',
      '767373bbdcb8270361b96548387bf2a9ad0d48758c35-eu-west-2.s3.dualstack.eu-west-2.amazonaws.com',
      ...kubernetesBuckets,
    ],
  },
  {
    name: 'Kubernetes layer CDN',
    source: 'https://github.com/kubernetes/k8s.io/pull/9784',
    hosts: ['cdn.registry.k8s.io'],
  },
  {
    name: 'Kubernetes layer CDN, older host',
    source: 'https://github.com/kubernetes/ingress-nginx/issues/13602',
    hosts: ['d39mqg4b1dx9z1.cloudfront.net'],
  },
  {
    name: 'Kubernetes packages',
    source: 'https://github.com/kubernetes/k8s.io/pull/5518',
    hosts: ['pkgs.k8s.io', 'prod-cdn.packages.k8s.io'],
  },
  {
    name: 'Kubernetes binaries',
    source: 'https://github.com/kubernetes/k8s.io/pull/5649',
    hosts: ['dl.k8s.io', 'cdn.dl.k8s.io'],
  },
];
