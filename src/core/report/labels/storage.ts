// The labels of the template cache, the image cache and disks.
import type { ImageAvailability, KeptFile } from '../../image/records.ts';
import type { CacheReport } from '../reports.ts';
import type { DestructionDocument, DiskExportReport, DiskListReport } from '../schemas.ts';
import type { ShareTransport } from '../../spec/devices.ts';
import type { LabelSet } from './label-set.ts';

const cacheResults: LabelSet<CacheReport['result']> = {
  title: 'cache result',
  shownIn: 'the cache line of a build or a plan, and the JSON key cache.result',
  labels: {
    hit: 'The lab starts from a template that has all of its steps.',
    prefix:
      'The lab starts from a template that has only its first steps, and the later steps run. The message names the first step that is not cached.',
    miss: 'No template fits, so the nodes boot and all steps run. The key reason gives the cause.',
    skipped: 'This command can neither use nor save a template. The key reason gives the cause.',
  },
};

const cacheTerms: LabelSet<'cache' | 'template' | 'checkpoint'> = {
  title: 'term of the cache',
  shownIn: 'the cache line of a build or a plan',
  labels: {
    cache:
      'With --cache or vm_cache: true, up and recreate save a new lab as templates, and start later builds from them.',
    template:
      'The saved disks and memory of a lab. A build uses it if the nodes, images, host and steps up to that point are the same.',
    checkpoint:
      'A template from before the last step. One is saved after the boot, and then whenever the steps since the previous one took much longer than a save.',
  },
};

const cacheReasons: LabelSet<NonNullable<CacheReport['reason']>> = {
  title: 'cache reason',
  shownIn: 'the JSON key cache.reason, which says why no template was used',
  labels: {
    no_template: 'There is no template for these nodes. A successful build of the whole lab with --cache saves one.',
    nodes_changed:
      'The nodes differ from those of the nearest template, for example in a size or an address. The message names the difference.',
    image_changed:
      "An image differs from the template's, as after paddock image update. The build saves new templates.",
    host_changed:
      'The host differs from the one that saved the template, for example in the version of Paddock or QEMU. The build saves new templates.',
    share_changed:
      "The files of a share differ from the template's. To compare fewer files, list those that matter in the share's inputs.",
    step_changed:
      'A step of the template was edited, moved or removed. Put slow steps first, and the steps that you edit last.',
    secret_changed:
      "A secret or a created password has another value, or a playbook's manifest, variable files or project have changed. That step and the later steps run again.",
    template_unusable: 'The template is damaged, or has just been deleted. The build replaces it.',
    lab_has_nodes:
      'The lab already exists, and up uses the cache only for an empty lab. To rebuild it from the cache, run paddock recreate --cache.',
    retained_disk:
      'The lab has a retained disk, which a template must neither replace nor contain. To use the cache, build another lab with --lab NAME, or delete the disk.',
    persistent_disk:
      'Every recreated node keeps a persistent disk, and therefore boots. With --delete-persistent the nodes can use the cache, but the data on those disks is deleted.',
    node_selection: 'The command names only some of the nodes. To use the cache, run paddock up for the whole lab.',
    no_wait: 'The command has --no-wait. To use the cache, omit that option.',
    shares:
      'This host cannot save the memory of a node with shares. To use the cache, copy the files with a step instead.',
    bridge:
      "With vm_network: bridge, the guests depend on the host's network. To use the cache, set vm_network: user and run paddock network connect.",
    cache_unusable: 'The template directory is unreadable or not private. It must belong to you, and have mode 700.',
    check_failed:
      'There is no manifest, or the plan could not check the inputs of the templates. Fix the cause in the message.',
  },
};

const unsavedReasons: LabelSet<NonNullable<CacheReport['notSaved']>> = {
  title: 'reason for not saving a template',
  shownIn: 'the JSON key cache.notSaved',
  labels: {
    up_failed:
      'A node or a step failed or was interrupted, and the up that finishes such a lab does not save it either. Fix the cause, and run paddock recreate --cache.',
    part_of_lab:
      'The command did not rebuild the whole lab from templates. Only a build of all nodes, with no persistent disk kept, is saved.',
    quick_steps:
      'The steps that recreate ran after its checkpoint took less time than a save, so the next rebuild repeats them. The next up --cache of a new lab saves the result.',
    undeclared_inputs:
      'A playbook or a share has no inputs, so Paddock cannot tell which files the steps read. List those files, or write inputs: [].',
    share_modified:
      'A step may have written to a share, and a hit would not repeat that write. Put such a step late, and do not edit the share during a build.',
    lab_changed:
      "A step's file was edited during the build, or another command changed the lab. To save the lab, run paddock recreate --cache.",
    guest_modified:
      'A step blocked SSH logins or sudo, or made a change that a copy would undo, such as unmounting a data disk or editing lines that Paddock manages. To see the change, run paddock status --check.',
    save_failed:
      'The save failed, for example because the disk is full or a guest did not answer. The lab keeps running, and the warning gives the cause.',
  },
};

const cachedSteps: LabelSet<'cached' | 'run'> = {
  title: 'cache use',
  shownIn: 'the steps that plan --cache lists',
  labels: {
    cached: "The template contains the step's result.",
    run: 'The step is not in the template, and will run.',
  },
};

const templateKinds: LabelSet<'checkpoint' | 'finished'> = {
  title: 'template kind',
  shownIn: 'the KIND column of image list',
  labels: {
    checkpoint:
      'The template was saved before the last step of a build. PADDOCK_CHECKPOINT_BUDGET limits the space of such templates.',
    finished:
      'The template was saved at the end of a build. To delete all templates, run paddock image prune --templates.',
  },
};

const imageAvailability: LabelSet<ImageAvailability['kind']> = {
  title: 'image availability',
  shownIn: 'image info, and the JSON key missingImages of plan and validate',
  labels: {
    cached: 'The image is in the image cache.',
    download: 'The image will be downloaded when a node needs it. To download it now, run paddock image pull NAME.',
    build: 'The image will be built on this host when a node needs it. To build it now, run paddock image build.',
    unknown: 'No image has this name, so up would fail. For the names, run paddock image list.',
  },
};

const keptImages: LabelSet<KeptFile['reason']> = {
  title: 'reason for keeping an image file',
  shownIn: 'the JSON key kept of image rm and image prune',
  labels: {
    in_use: 'A lab still uses the file. Destroy its nodes, then run paddock image prune.',
    other_name: 'Another image name refers to the file. To delete the file, remove that name too.',
    untracked:
      'A lab without its own copy may need the file. Run paddock up in each lab that uses the image, then paddock image prune --force.',
  },
};

type DiskEnd = DestructionDocument['retained'][number]['end'] | DestructionDocument['home'];

const diskStates: LabelSet<DiskListReport['disks'][number]['state'] | DiskEnd | 'retained' | 'missing'> = {
  title: 'disk state',
  shownIn: 'disk list, and the --dry-run of destroy and purge',
  labels: {
    attached: 'The disk belongs to a node.',
    retained:
      'The disk has outlived its node or was detached, and keeps its data. To reattach it, list it in vm_disks, with persistent: true if its node was replaced; or delete it with paddock disk delete.',
    kept: 'In disk list --json, the disk is retained. In a dry run, the command would keep the disk or the lab directory.',
    missing: "The disk's file does not exist. Restore the file, or follow the advice of paddock status.",
    deleted: 'The command would delete the disk and its data. To keep a copy, first run paddock disk export.',
    erased: "The command would erase the lab's keys, history and state.",
  },
};

const diskFormats: LabelSet<DiskExportReport['format']> = {
  title: 'disk format',
  shownIn: 'the JSON key format of disk export',
  labels: {
    qcow2: "The file has QEMU's own format, and no backing file.",
    raw: 'The file has the bytes of the disk, as a loop device or dd needs them.',
  },
};

const shareTransports: LabelSet<ShareTransport> = {
  title: 'share transport',
  shownIn: 'the key transport of a share',
  labels: {
    virtiofs: 'A virtiofsd process serves the share. It is the default wherever it works.',
    '9p': 'QEMU serves the share, which is slower and maps no user IDs. Memory can be saved on any host, because the guest unmounts the share for that.',
  },
};

export const storageLabels: readonly LabelSet[] = [
  cacheResults,
  cacheReasons,
  unsavedReasons,
  cacheTerms,
  cachedSteps,
  templateKinds,
  imageAvailability,
  keptImages,
  diskStates,
  diskFormats,
  shareTransports,
];
