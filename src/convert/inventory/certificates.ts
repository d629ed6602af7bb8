// Adds the node and the steps of examples/certificates to a rehearsal whose plays request public certificates.
import { findCatalogImage } from '../../core/image/catalog.ts';
import type { ResolvedLab } from '../../core/manifest/model.ts';
import { maxManagedHosts } from '../../core/manifest/validate.ts';
import { isVariableFile } from '../files.ts';
import type { Reporter } from '../findings.ts';
import type { Line } from '../source-reader.ts';
import type { Options } from '../values.ts';
import { spareAddress } from './addresses.ts';
import { entriesOf } from './internet.ts';
import type { NamedServer } from './names.ts';
import { type InventoryConversionRequest, mentionedAddresses } from './placement.ts';
import { isInventory } from './reading.ts';
import type { ProjectSurvey } from './survey.ts';

/** `init` copies this file from the example to the directory of the manifest. */
export const certificateScript = 'paddock-letsencrypt.sh';

const productionName = 'acme-v02.api.letsencrypt.org';
const stagingName = 'acme-staging-v02.api.letsencrypt.org';
const imagesWithPebble = /^(?:d1[2-9]|u2[4-9]|local-debian)$/u;
const fallbackImage = 'd13';
const clientNames = [
  /certbot|dehydrated|acmetool|getssl|uacme|lego|caddy|acme[._-](?:sh|tiny|certificate|account)/u,
  /certificatesresolvers|mdomain/u,
  // A role or a server, but not the directory from which a web server reads certificates.
  /(?<!\/etc\/)lets[_-]?encrypt/u,
];
const client = new RegExp(`(?<![a-z])(?:${clientNames.map(({ source }) => source).join('|')})(?![a-z])`, 'iu');
const listedPackage =
  /(?:[:-]\s|[[,])\s*["']?(?:python3-)?(?:certbot(?:-\w+)*|caddy|lego|dehydrated)["']?\s*(?:[\],#]|$)/u;
const dnsPlugin = /certbot[_-]dns|certbot.*--dns-|--dns-\w+-credentials/u;

interface CertificateNode {
  readonly name: string;
  readonly address: string;
  readonly variables: Options;
  readonly steps: readonly Options[];
}

/** Null if the lab needs no such node, or cannot have it. */
export function planCertificateNode(
  project: ProjectSurvey,
  { image, internet, replaced }: InventoryConversionRequest,
  { nodes, network }: { readonly nodes: readonly NamedServer[]; readonly network: string },
  report: Reporter,
): CertificateNode | null {
  const tell = reporterOfClient(project, report);
  if (tell === null) return null;
  if (internet === false || nodes.length >= maxManagedHosts) {
    const remedy = internet === false ? '--internet packages' : 'room for one more node. Select fewer with --limit';
    tell(`a stand-in for Let's Encrypt needs ${remedy}`);
    return null;
  }
  const name = chooseName(project, nodes);
  const address = spareAddress(replaced?.nodes.find(({ hostKey }) => hostKey === name)?.spec.address, {
    network,
    taken: nodes.map((node) => node.address),
    mentioned: mentionedAddresses(project, entriesOf(internet ?? false)),
  });
  tell(`added the node ${name}, which stands in for Let's Encrypt. Plays do not see that node`);
  const plugin = playLines(project).find(({ text }) => dnsPlugin.test(text));
  if (plugin !== undefined)
    report.note(
      'machine',
      'DNS plugin',
      plugin.at,
      'still needs your DNS provider. Request the certificate in a step instead, with certbot --manual --manual-auth-hook true',
    );
  return {
    name,
    address,
    variables: {
      vm_address: address,
      vm_image: imagesWithPebble.test(findCatalogImage(image)?.family.name ?? image) ? image : fallbackImage,
      vm_cpu: 1,
      vm_mem: '512MiB',
      vm_alias: [productionName, stagingName],
      vm_hidden: true,
    },
    steps: [
      { name: 'acme-server', hosts: name, script: certificateScript, args: 'server', sudo: true },
      { name: 'acme-clients', script: certificateScript, args: 'client', sudo: true },
    ],
  };
}

/** The name of the stand-in in an existing manifest. Its absence is only a note, because the user may have removed it. */
export function findCertificateNode(
  project: ProjectSurvey,
  { nodes }: ResolvedLab,
  report: Reporter,
): string | undefined {
  const node = nodes.find(({ spec }) => spec.aliases.includes(productionName));
  if (node === undefined)
    reporterOfClient(
      project,
      report,
    )?.(
      "no node stands in for Let's Encrypt. Copy the node, its steps and their script from Paddock's examples/certificates",
    );
  return node?.spec.name;
}

/** Writes notes on the first line that names an ACME client. Null without such a line, and outside a rehearsal. */
function reporterOfClient(project: ProjectSurvey, report: Reporter): ((message: string) => void) | null {
  if (!project.isRehearsal) return null;
  // A list of packages can be in group_vars. A variable that is named after a client may be for other servers.
  const values = project.searched.lines.filter(({ at, text }) => isVariableFile(at.file) && listedPackage.test(text));
  for (const { text, at } of [...playLines(project), ...values]) {
    const name = client.exec(text)?.[0].toLowerCase();
    if (name === undefined) continue;
    return (message) => {
      report.note('machine', name, at, message);
    };
  }
  return null;
}

function playLines(project: ProjectSurvey): readonly Line[] {
  return project.main.lines.filter(({ at }) => !isVariableFile(at.file) && !isInventory(project, at.file));
}

function chooseName({ inventory }: ProjectSurvey, nodes: readonly NamedServer[]): string {
  const taken = new Set([...inventory.hosts.keys(), ...inventory.groups.keys(), ...nodes.map(({ node }) => node)]);
  let name = 'letsencrypt';
  for (let number = 2; taken.has(name); number += 1) name = `letsencrypt-${number}`;
  return name;
}
