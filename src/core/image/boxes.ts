// Maps the name of a Vagrant box to a catalog image, and recognizes box files.
import { boxFileRefusal, isBoxFile } from './box-files.ts';
import { findCatalogImage } from './catalog.ts';
import { imageFamilies, type ImageFamily } from './publishers.ts';

export interface BoxImage {
  /** A value for `vm_image`, such as `u22` or `fedora@44`. */
  readonly image: string;
  /** `other_distribution` is a compatible distribution of the same release. If both differ, it is `other_release`. */
  readonly match: 'same' | 'other_release' | 'other_distribution';
}

interface BoxSystem {
  readonly distribution: string;
  /** A major version, or Ubuntu's `22.04`. */
  readonly release: string;
}

/** Null unless the name is plainly a distribution and a release, because any other box may have software of its own. */
export function imageForBox(box: string): BoxImage | null {
  const [, publisher = '', name = ''] = /^(?:([\w.-]+)\/)?([\w.-]+)$/u.exec(box.trim().toLowerCase()) ?? [];
  const system = parseSystem(name) ?? parseSystem(`${publisher}-${name}`);
  return system === null ? null : chooseImage(system);
}

/** The same for the URL of a box in a registry, or of a box file, whose name may end in a build number. */
export function imageForBoxUrl(url: string): BoxImage | null {
  const path = url
    .trim()
    .toLowerCase()
    .replace(/[?#].*/su, '');
  const listed = /\/([\w-]+)\/boxes\/([\w.-]+?)(?<!\.box)(?:\/versions\/.*|\/)?$/u.exec(path);
  if (listed !== null) return imageForBox(listed.slice(1).join('/'));
  const name = path.replace(/.*\//su, '').replaceAll(neutralWords, '');
  const words = (name.match(/[a-z\d]+(?:\.\d+)*/gu) ?? []).filter(
    (word) => !/^(?:cloudimg|disk1|latest|json)$/u.test(word),
  );
  for (;;) {
    const system = parseSystem(words.join('-'));
    if (system !== null) return chooseImage(system);
    if (!/^[\d.]+$/u.test(words.pop() ?? '')) return null;
  }
}

/** For the name of a box, of its file or of its architecture. In Fedora's names, 32 is a release. */
export function is32BitBox(name: string): boolean {
  if (/(?<![a-z\d])(?:[xa]32|i[3-6]86|x86(?![-_]64)|armhf|32-?bit)(?![a-z\d])/iu.test(name)) return true;
  return /[a-z_-]32(?:\.box)?$/iu.test(name) && !/fedora|^fc?32/iu.test(name);
}

/** Why a name of a box or a box file is not an image, and what to use instead. Null for any other text. */
export function boxAdvice(text: string): string | null {
  // An imported image can have any name.
  if (isBoxFile(text) && !/^local-[^/]*$/u.test(text)) return boxFileRefusal;
  const found = text.includes('/') ? imageForBox(text) : null;
  if (found === null) return null;
  const kinds = {
    same: 'the same release',
    other_release: 'the nearest release',
    other_distribution: 'a compatible distribution',
  };
  return `this is a Vagrant box; use ${found.image}, the catalog image of ${kinds[found.match]}`;
}

/** Words that say nothing about the system: the architecture, the provider or a basic edition. */
const neutralWords =
  /(?<=^|[-_.])(?:x86[-_]64|amd64|arm64|aarch64|arm|x64|x32|i[3-6]86|64|32|(?:64|32)-?bit|lts|server|cloud|base|minimal|vanilla|contrib|nocm|u?efi|libvirt|kvm|qemu|virtualbox|vbox|vagrant|box|linux)(?=$|[-_.])/gu;

/** Rebuilds of Red Hat Enterprise Linux, and the original, that have no image of their own. */
const rockyStandIns = ['rhel', 'redhat', 'oracle', 'oraclelinux', 'ol', 'oel', 'scientific', 'eurolinux', 'springdale'];

/** The releases that the catalog does not know by name. */
const otherCodenames: { readonly [distribution: string]: { readonly [codename: string]: string } } = {
  debian: { squeeze: '6', wheezy: '7', jessie: '8', stretch: '9', buster: '10', forky: '14' },
  ubuntu: {
    ...{ lucid: '10.04', precise: '12.04', trusty: '14.04', utopic: '14.10', vivid: '15.04', wily: '15.10' },
    ...{ xenial: '16.04', yakkety: '16.10', zesty: '17.04', artful: '17.10', cosmic: '18.10' },
    ...{ disco: '19.04', eoan: '19.10', groovy: '20.10', hirsute: '21.04', impish: '21.10' },
    ...{ kinetic: '22.10', lunar: '23.04', mantic: '23.10', oracular: '24.10', plucky: '25.04', questing: '25.10' },
  },
};

/** Earlier releases have file names that the catalog cannot find. */
const oldestFedora = 41;

function parseSystem(name: string): BoxSystem | null {
  const words = name.replaceAll(neutralWords, '').split(/[-_]+/u);
  const text = words.filter((word) => word !== '').join('-');
  const [, prefix, codename = ''] = /^(?:([a-z]+)-)?([a-z]+)(?:64|32)?$/u.exec(text) ?? [];
  const named = findCodename(codename);
  if (named !== null) return prefix === undefined || prefix === named.distribution ? named : null;
  if (text === 'fedora-latest') return { distribution: 'fedora', release: 'latest' };
  const plain = text.replace(/^centos-?stream/u, 'centos').replace(/^(centos-?\d+)(?:s|-?stream)$/u, '$1');
  const [, distribution, version] = /^([a-z]{2,})-?(\d+(?:\.\d+)*)(?:-latest)?$/u.exec(plain) ?? [];
  if (distribution === undefined || version === undefined) return null;
  // In `ubuntu64`, the number is the word size.
  if (version === '64' || (version === '32' && distribution !== 'fedora')) return null;
  const release = parseRelease(distribution, version);
  return release === null ? null : { distribution, release };
}

/** Box names often omit the dot: `ubuntu2204` is 22.04, `centos65` is 6.5 and `debian115` is 11.5. */
function parseRelease(distribution: string, version: string): string | null {
  if (distribution === 'ubuntu') {
    const [, year, month = '04'] = /^(\d\d)(?:\.?(04|10)(?:\.\d+)?)?$/u.exec(version) ?? [];
    return year === undefined ? null : `${year}.${month}`;
  }
  const isRolling = familiesOf(distribution).some(({ release }) => release === null);
  const pattern = isRolling ? /^(\d\d?)(?:\.|$)/u : /^(1\d|[2-9])\d{0,2}(?:\.|$)/u;
  return version.split('.')[0]?.length === 4 ? null : (pattern.exec(version)?.[1] ?? null);
}

function findCodename(codename: string): BoxSystem | null {
  for (const [distribution, releases] of Object.entries(otherCodenames)) {
    const release =
      familiesOf(distribution).find((family) => family.codename === codename)?.release ??
      new Map(Object.entries(releases)).get(codename);
    if (release !== undefined) return { distribution, release };
  }
  return null;
}

function chooseImage({ distribution, release }: BoxSystem): BoxImage | null {
  const isStandIn = rockyStandIns.includes(distribution);
  const families = familiesOf(isStandIn ? 'rocky' : distribution);
  const rolling = families.find((family) => family.release === null);
  if (rolling !== undefined) {
    const pinned = Number(release) < oldestFedora ? null : findCatalogImage(`${rolling.name}@${release}`);
    return pinned === null ? { image: rolling.name, match: 'other_release' } : { image: pinned.alias, match: 'same' };
  }
  const same = families.find((family) => family.release === release);
  if (same !== undefined) return { image: same.name, match: isStandIn ? 'other_distribution' : 'same' };
  // Within Enterprise Linux, the release matters more to a script than the vendor.
  const isEnterprise = ['alma', 'centos'].some((name) => familiesOf(name)[0] === families[0]);
  const rebuilds = isEnterprise ? familiesOf('rocky') : [];
  const rebuild = rebuilds.find((family) => family.release === release);
  if (rebuild !== undefined) return { image: rebuild.name, match: 'other_distribution' };
  // Of two equally near releases, the newer one is supported for longer. The box's own vendor comes first.
  const distance = (family: ImageFamily): number => Math.abs(inMonths(family.release ?? '') - inMonths(release));
  const [nearest] = [...rebuilds, ...families].toReversed().sort((a, b) => distance(a) - distance(b));
  return nearest === undefined ? null : { image: nearest.name, match: 'other_release' };
}

function familiesOf(distribution: string): readonly ImageFamily[] {
  return imageFamilies.filter(({ publisher }) => publisher.names.includes(distribution));
}

/** Exact for Ubuntu. For the others, only the order matters. */
function inMonths(release: string): number {
  const [year = 0, month = 0] = release.split('.').map(Number);
  return year * 12 + month;
}
