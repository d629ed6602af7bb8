// Recognizes a user's cloud-config file, and finds the settings in it that have no effect on a node.
import { parseDocument } from 'yaml';

/** The top-level keys of cloud-init's modules. */
const knownKeys: ReadonlySet<string> = new Set(
  `ansible apk_repos apt apt_pipelining apt_reboot_if_required apt_update apt_upgrade bootcmd byobu_by_default ca-certs
  ca_certs chef chpasswd create_hostname_file device_aliases disable_root disk_setup drivers final_message fqdn fs_setup
  groups growpart hostname keyboard landscape locale lxd manage_etc_hosts manage_resolv_conf merge_how merge_type
  mount_default_fields mounts ntp output package_reboot_if_required package_update package_upgrade packages password
  phone_home power_state prefer_fqdn_over_hostname preserve_hostname puppet random_seed resize_rootfs resolv_conf
  rh_subscription rsyslog runcmd salt_minion snap ssh ssh_authorized_keys ssh_deletekeys ssh_genkeytypes ssh_import_id
  ssh_keys ssh_pwauth swap system_info timezone ubuntu_advantage ubuntu_pro user users wireguard write_files yum_repos
  zypper`.split(/\s+/u),
);

/** The default users of the publishers' cloud images. A file that was written for another image fails alike. */
const defaultUsers = 'ubuntu debian rocky almalinux centos fedora cloud-user ec2-user opensuse alpine arch'.split(' ');

/** True for a YAML mapping in which most keys are cloud-init's. Other tools' files share a few of those names. */
export function resemblesCloudConfig(text: string): boolean {
  const keys = Object.keys(readMapping(text));
  return keys.filter((key) => knownKeys.has(key)).length > keys.length / 2;
}

/**
 * Describes the settings for the image's default user or a reference to it, or returns null. That user does not exist,
 * because Paddock's `users` list replaces the image's, unless the file asks for it.
 */
export function describeDefaultUserSettings(text: string, loginUser: string): string | null {
  const config = readMapping(text);
  const users: readonly unknown[] = Array.isArray(config['users']) ? config['users'] : [];
  const isDefault = (user: unknown): boolean =>
    typeof user === 'string' ? user.split(/\s*,\s*/u).includes('default') : asMapping(user)['name'] === 'default';
  if (Boolean(config['user']) || users.some(isDefault)) return null;
  const defaultUser = asMapping(asMapping(config['system_info'])['default_user']);
  const keys = ['password', 'ssh_authorized_keys', 'ssh_import_id'].filter((key) => Boolean(config[key]));
  if (Object.keys(defaultUser).length > 0) keys.unshift('system_info.default_user');
  if (keys.length === 0) {
    const name = defaultUsers.find(
      (each) => each !== loginUser && usesUser(config, each) && !createsUser(config, each),
    );
    if (name === undefined) return null;
    return `refers to ${name}, an image's default user, which a node does not have. Refer to ${loginUser} instead, or add default to the list users to create the image's user`;
  }
  const problem = `sets ${keys.join(' and ')} for the image's default user, which a node does not have`;
  const groups = [defaultUser['groups']].flat().filter((group) => typeof group === 'string');
  if (groups.length === 0) return `${problem}. To create that user beside ${loginUser}, add default to the list users`;
  const entry = `{ name: ${JSON.stringify(loginUser)}, groups: [${groups.join(', ')}] }`;
  return `${problem}. To give the groups to the login user, move them to this entry of the list users: ${entry}. To create the default user, add default to that list`;
}

/** The names are also those of distributions, so only a home directory, an owner or a command's user counts. */
function usesUser(config: Readonly<Record<string, unknown>>, name: string): boolean {
  const contexts = [
    String.raw`/home/|(?<!\S)~|\bUser=|^owner `,
    String.raw`\b(?:chown|chgrp|su|runuser|passwd|adduser|enable-linger)(?: +-\S*)* +`,
    String.raw`\b(?:sudo|runuser|crontab)(?: +-\S+)* +(?:-[a-zA-Z]*u +|--user[= ])`,
    String.raw`\b(?:usermod|gpasswd|chsh)\b[^;&|\n]* `,
  ];
  const pattern = new RegExp(String.raw`(?:${contexts.join('|')})["']?${name}(?![\w-])`, 'mu');
  const files = [config['write_files']].flat().map(asMapping);
  const owners = files.map(({ owner }) => (typeof owner === 'string' ? `owner ${owner}` : ''));
  return [...scriptsOf(config), ...owners].some((text) => pattern.test(text));
}

function createsUser(config: Readonly<Record<string, unknown>>, name: string): boolean {
  const listed = [config['users']]
    .flat()
    .flatMap((user) =>
      typeof user === 'string' ? user.split(/\s*,\s*/u) : [asMapping(user)['name'], ...Object.keys(asMapping(user))],
    );
  // With a further argument, adduser adds an existing user to a group.
  const command = new RegExp(
    String.raw`\b(?:useradd\b[^;&|\n]* ${name}(?![\w-])|adduser\b[^;&|\n]* ${name} *(?:$|[;&|-]))`,
    'mu',
  );
  return listed.includes(name) || scriptsOf(config).some((text) => command.test(text));
}

/** The commands, and the paths and contents of the files. */
function scriptsOf(config: Readonly<Record<string, unknown>>): readonly string[] {
  const commands = [config['bootcmd'], config['runcmd']].flat().map((command) => [command].flat());
  const files = [config['write_files']]
    .flat()
    .map(asMapping)
    .flatMap(({ path, content }) => [[path], [content]]);
  return [...commands, ...files].map((words) => words.filter((word) => typeof word === 'string').join(' '));
}

/** Empty if the text is not a YAML mapping. */
function readMapping(text: string): Readonly<Record<string, unknown>> {
  const document = parseDocument(text, { uniqueKeys: false, logLevel: 'silent', merge: true });
  try {
    return document.errors.length === 0 ? asMapping(document.toJS()) : {};
  } catch {
    // An alias has no anchor, or expands too often.
    return {};
  }
}

function asMapping(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value) ? { ...value } : {};
}
