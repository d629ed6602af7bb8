// The operations that write a new manifest.
import { boxFileRefusal, isBoxFile } from '../../core/image/box-files.ts';
import { clientChange, clientQuery, defineOperation, flag, list, text, toggle, type Values } from '../define.ts';
import { manifestFile } from '../fields.ts';

export const presetNames = ['web', 'single', 'meta', 'dual', 'trio', 'full'] as const;

/** `dev` describes the caller's checkout, so it has no fixed manifest. */
const initPresets: readonly string[] = ['dev', ...presetNames];

const options = {
  file: manifestFile('File to create (default: ./paddock.yml)'),
  image: list(
    'image',
    'Base image, such as d13 (default: $PADDOCK_IMAGE or u24). For a Vagrantfile, it replaces every box, and BOX=IMAGE replaces one',
  ),
  cpu: text('count', 'CPUs per node (default: 2, or 1 for local-mini). A large inventory gets 1'),
  mem: text(
    'size',
    'Memory per node (default: 2GiB, 4GiB for dev, or 256MiB for local-mini). A large inventory gets less',
  ),
  cidr: text(
    'network',
    'Private /24 network for the addresses that Paddock chooses (default: 10.10.10.0/24, which a preset avoids if the host routes it, or 192.168.56.0/24 for a Vagrantfile). An inventory keeps its own if it can',
  ),
  private: flag('With dev, give the node its own copy of the checkout instead of sharing it'),
  from: text(
    'path',
    'Convert this inventory, ansible.cfg, Vagrantfile or directory, or the JSON of ansible-inventory --list (- for stdin)',
  ),
  rehearsal: toggle(
    "Give the nodes the addresses of an inventory's servers, skip the tasks that would act on this computer, add a stand-in for Let's Encrypt if a play needs it, and imply --internet packages. A list in --internet extends that, and true or false replaces it (default for a new manifest)",
    "Let an inventory's playbooks run local tasks, decrypt vaults and reach your real servers and services",
  ),
  limit: list('pattern', 'Hosts or groups of the inventory that get a node, as in Ansible'),
  playbook: list('path', 'Playbook that becomes a manual step (default: site.yml, or the only playbook)'),
  internet: list(
    'list',
    "What an inventory's nodes may reach: packages (with the project's download hosts), names, addresses or URLs, separated by commas; or true or false (default: packages, or true with --no-rehearsal)",
  ),
  provider: text('name', 'Provider whose settings are converted: virtualbox or libvirt'),
  env: list('variable', 'Pass a variable to the Vagrantfile: NAME or NAME=VALUE'),
};

/** Those of `names` that the request has. */
export function givenOptions<Name extends keyof typeof options>(
  request: Values<typeof options>,
  names: readonly Name[],
): readonly Name[] {
  return names.filter((name) => [request[name] ?? []].flat().length > 0);
}

export const initSpecs = {
  init: defineOperation(clientChange, {
    lab: 'unused',
    summary: 'Create a manifest from a preset, inventory or Vagrantfile',
    details:
      'The preset dev has one node that works in this Git checkout. Its manifest goes to the root of the checkout, and also fits your colleagues. The preset web has the nodes web and db. The presets single and meta have one node, dual has two, trio three and full four. Run up to create them. Never overwrites a file that you wrote or edited. The project gets a lab that is named after its directory. --from lists what it could not keep, and exits with 5 if the lab behaves differently. An inventory is only read. A second run with other options rewrites an unedited manifest, and otherwise prints the entries that the manifest lacks. A Vagrantfile runs as a program with your rights. It needs Ruby, which setup installs in a directory with a Vagrantfile.',
    arguments: {
      preset: text('preset', `One of ${initPresets.join(', ')} (default: single)`, { choices: initPresets }),
    },
    options,
    rules: [
      ({ file }) => file === '-' && 'init cannot write to stdout; specify a file, for example -f lab.yml',
      ({ preset, from }) =>
        preset === 'dev' && from !== null && 'the preset dev writes its own manifest, so it takes no --from',
      ({ preset, private: isPrivate }) =>
        isPrivate &&
        preset !== 'dev' &&
        '--private needs the preset dev, and takes no --from. Run paddock init dev --private',
      ({ from }) =>
        from !== null && isBoxFile(from) && `--from ${from}: ${boxFileRefusal}. To convert a lab, name its Vagrantfile`,
      ({ preset, from }) => preset !== null && from !== null && '--from cannot be combined with a preset',
      ({ preset }) =>
        preset !== null &&
        !initPresets.includes(preset) &&
        `unknown preset ${JSON.stringify(preset)}; expected one of ${initPresets.join(', ')}`,
      (request) => {
        const [misplaced] =
          request.from === null ? givenOptions(request, ['provider', 'env', 'limit', 'playbook']) : [];
        return misplaced !== undefined && `--${misplaced} needs --from`;
      },
      ({ from, rehearsal }) =>
        from === null &&
        rehearsal !== undefined &&
        '--rehearsal and --no-rehearsal need --from with an inventory, such as --from inventories/production',
      ({ from, internet }) =>
        from === null &&
        internet.length > 0 &&
        '--internet needs --from with an inventory. For a preset, set vm_internet in the new manifest',
    ],
    examples: [
      'paddock init',
      'paddock init dev',
      'paddock init dev --private',
      'paddock init web',
      'paddock init --image u24 --cpu 4 --mem 8G',
      'paddock init trio -f lab.yml',
      'paddock init --from inventories/production --image d13',
      'paddock init --from Vagrantfile',
    ],
  }),
  'dev defaults': defineOperation(clientQuery, { lab: 'unused' }),
};
