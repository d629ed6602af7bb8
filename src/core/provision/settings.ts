// Turns the guest settings of the nodes into the built-in first step.
import type { NodeName, Sha256 } from '../base/primitives.ts';
import type { ResolvedLab, ResolvedNode } from '../manifest/model.ts';
import { gatewayAddress, hostAlias, hostAliasName } from '../network/gateway.ts';
import { serverAddressesOf, withoutPrefix } from '../spec/addresses.ts';
import { hasInventoryRoute } from '../spec/nics.ts';
import { canonicalJson, namesOf } from '../spec/spec.ts';
import { settingsStepName, type ProvisionStep, type Variables } from './model.ts';
import { byVariable, partsOf } from './parts.ts';

/** The digest of a built-in step that has nothing for a node. The step then runs only if it had something before. */
export const noSettings = 'none';

/** Rebuilding the trust store takes minutes under software emulation. */
const timeoutSeconds = 1800;

export type HostEnvironment = { readonly [name: string]: string | undefined };

interface SettingsInputs {
  readonly env: HostEnvironment;
  /** PEM text, by the path as written. */
  readonly certificates: ReadonlyMap<string, string>;
  readonly sha256: Sha256;
}

export function settingsStep(lab: ResolvedLab, { env, certificates, sha256 }: SettingsInputs): ProvisionStep {
  const variables = new Map<NodeName, Variables>();
  const digests = new Map<NodeName, string>();
  const shown = new Map<NodeName, { readonly [variable: string]: unknown }>();
  const used = new Set<string>();
  for (const node of lab.nodes) {
    const { caCerts = [], dns = [], timezone = '', mtu = '' } = node.settings ?? {};
    const proxy = proxyVariables(lab, node, env);
    const values = {
      PADDOCK_HTTP_PROXY: proxy['http_proxy'] ?? '',
      PADDOCK_HTTPS_PROXY: proxy['https_proxy'] ?? '',
      PADDOCK_NO_PROXY: proxy['no_proxy'] ?? '',
      PADDOCK_CA_CERTS: caCerts.map((path) => certificates.get(path)).join(''),
      PADDOCK_DNS: dns.join(' '),
      // The guest finds the NIC by itself. This value runs the step again when the servers must move.
      ...(dns.length > 0 && node.spec.destinations && { PADDOCK_DNS_NIC: 'private' }),
      ...(dns.length > 0 && !hasInventoryRoute(node.spec) && { PADDOCK_DNS_NIC: 'management' }),
      PADDOCK_TIMEZONE: timezone,
      PADDOCK_MTU: String(mtu),
    };
    const set = Object.entries(values).filter(([, value]) => value !== '');
    const withoutPasswords = set.map(([name, value]) => [name, value.replace(passwordPattern, '$1@')]);
    variables.set(node.spec.name, values);
    shown.set(node.spec.name, {
      vm_proxy: Object.values(proxy).map((value) => value.replace(passwordPattern, '$1@')),
      vm_ca_certs: values.PADDOCK_CA_CERTS,
      vm_dns: dns,
      vm_timezone: timezone,
      vm_mtu: mtu,
    });
    digests.set(node.spec.name, set.length === 0 ? noSettings : sha256(canonicalJson(withoutPasswords)).slice(0, 32));
    for (const name of Object.keys(node.settings ?? {})) used.add(name === 'caCerts' ? 'vm_ca_certs' : `vm_${name}`);
  }
  return {
    name: settingsStepName,
    action: { kind: 'settings', variables },
    summary: used.size === 0 ? 'no settings' : [...used].join(', '),
    digests,
    parts: partsOf(byVariable(shown), sha256),
    ...{ sudo: true, env: {}, timeoutSeconds, retries: 0, reboot: false, rerun: 'changed' },
  };
}

/** The standard variables in both cases, as a guest needs them. Empty if the node has no proxy. */
export function proxyVariables(lab: ResolvedLab, { settings, spec }: ResolvedNode, env: HostEnvironment): Variables {
  if (settings?.proxy === undefined) return {};
  const { proxy } = settings;
  const isInherited = proxy === 'host';
  const host = spec.destinations ? gatewayAddress : hostAlias;
  const urlFor = (name: string): string => guestUrl(isInherited ? hostProxy(env, name) : proxy, host);
  const urls = Object.entries({ http_proxy: urlFor('http_proxy'), https_proxy: urlFor('https_proxy') });
  const set = urls.filter(([, url]) => url !== '');
  if (set.length === 0) return {};
  const exempt = [
    ...['localhost', '127.0.0.1', '::1', hostAlias, lab.envelope.subnet],
    ...(spec.loopbackPorts ? [hostAliasName, gatewayAddress] : []),
    // Many programs do not understand the subnet.
    ...lab.nodes.flatMap(({ spec }) => [spec.address, ...namesOf(spec), ...serverAddressesOf(spec)]),
    ...lab.nodes.flatMap(({ spec }) => spec.nics ?? []).flatMap(({ addresses }) => addresses.map(withoutPrefix)),
    ...(isInherited ? (hostVariable(env, 'no_proxy').match(/[^\s,]+/gu) ?? []) : []),
  ];
  const variables: Record<string, string> = {};
  for (const [name, value] of [...set, ['no_proxy', [...new Set(exempt)].join(',')] as const]) {
    variables[name] = value;
    variables[name.toUpperCase()] = value;
  }
  return variables;
}

const passwordPattern = /^(\w+:\/\/[^:@/]*):(.*)@/u;

/** The passwords in the host's proxy variables, as written and decoded. */
export function proxyPasswords(env: HostEnvironment): readonly string[] {
  const written = ['http_proxy', 'https_proxy'].flatMap(
    (name) => passwordPattern.exec(guestUrl(hostProxy(env, name)))?.[2] ?? [],
  );
  const decode = (text: string): string =>
    text.replaceAll(/%([0-7][\da-f])/giu, (_, hex: string) => String.fromCodePoint(Number.parseInt(hex, 16)));
  return [...written, ...written.map(decode)];
}

function hostProxy(env: HostEnvironment, name: string): string {
  return hostVariable(env, name) || hostVariable(env, 'all_proxy');
}

function hostVariable(env: HostEnvironment, name: string): string {
  return (env[name] ?? '').trim() || (env[name.toUpperCase()] ?? '').trim();
}

function guestUrl(text: string, host = hostAlias): string {
  if (text === '') return '';
  const url = text.includes('://') ? text : `http://${text}`;
  return url.replace(/^(\w+:\/\/(?:.*@)?)(?:localhost|127(?:\.\d+){3}|\[::1\]|10\.0\.2\.2)(?=[:/]|$)/iu, `$1${host}`);
}
