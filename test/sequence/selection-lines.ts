// Command lines for every command of the CLI. None of them changes the host, needs sudo or waits for a signal.

/** OUTPUT stands for a directory outside every project, LAB for an existing lab and NEW for an unused name. */
const linesByEffect = {
  discards: {
    recreate: ['--yes'],
    destroy: ['--yes', '--yes --delete-persistent', ''],
    purge: ['--yes', ''],
    'snapshot restore': ['saved --yes'],
    'snapshot delete': ['saved --yes'],
    'disk restore': ['dev /data saved --yes'],
    'disk import': ['dev /data OUTPUT/data.qcow2 --yes'],
    'disk delete-snapshot': ['dev /data saved --yes'],
    'disk delete': ['dev /data --yes'],
  },
  applies: { up: [''], reload: ['', '--shares'], resize: ['--all --restart'] },
  provisions: {
    provision: ['', '--script OUTPUT/script.sh'],
    'ansible-playbook': ['OUTPUT/site.yml'],
    ansible: ['all -m ping'],
  },
  uses: {
    validate: [''],
    plan: [''],
    start: [''],
    stop: ['', '--dry-run'],
    restart: [''],
    suspend: [''],
    resume: [''],
    unprotect: ['dev'],
    'snapshot save': ['saved --disk-only'],
    'snapshot list': [''],
    clone: ['NEW --disk-only'],
    export: ['OUTPUT/lab.tar.gz'],
    import: ['OUTPUT/lab.tar.gz'],
    ssh: ['-- pwd', 'dev pwd', ''],
    exec: ['-- pwd', 'dev -- pwd', '--all -- pwd', 'web -- pwd', 'dev.LAB -- pwd'],
    console: ['absent'],
    cp: ['OUTPUT/script.sh dev:/tmp'],
    port: ['dev'],
    tunnel: ['absent'],
    proxy: ['absent'],
    'ssh-config': [''],
    inventory: [''],
    hosts: [''],
    'hosts install': ['--dry-run'],
    'hosts uninstall': ['--dry-run'],
    status: ['', '--check'],
    changes: [''],
    groups: [''],
    logs: [''],
    history: [''],
    'history show': ['00000000'],
    recover: ['', '--dry-run'],
    'network status': [''],
    'network connect': ['--dry-run'],
    'network disconnect': ['--dry-run'],
    'network install': ['--dry-run'],
    'network uninstall': ['--dry-run'],
    'network partition': ['dev --link-down'],
    'network delay': ['dev 10ms'],
    'network heal': [''],
    'network capture': ['absent -w OUTPUT/lab.pcap'],
    'fault disk': ['dev /data --iops 20'],
    'fault pause': ['absent'],
    'fault heal': [''],
    'disk list': [''],
    'disk export': ['dev /data OUTPUT/NEW.qcow2'],
    'image commit': ['dev NEW'],
  },
  /** These commands take no lab, or take it as an argument. */
  none: {
    init: ['', 'dev'].map((preset) => `${preset} --image local-base --cpu 1 --mem 256MiB`),
    list: [''],
    attach: ['LAB'],
    forget: ['LAB'],
    'image list': [''],
    'image info': ['local-base'],
    'image pull': ['local-base'],
    'image update': ['local-base'],
    'image build': ['absent'],
    'image import': ['OUTPUT/absent.qcow2 --name absent'],
    'image rm': ['local-base --dry-run'],
    'image prune': ['--dry-run'],
    update: ['local-base'],
    doctor: [''],
    setup: ['--dry-run'],
    completion: ['bash'],
    explain: ['lab_not_selected'],
    version: [''],
  },
};

export interface Line {
  readonly command: string;
  readonly rest: string;
  readonly effect: keyof typeof linesByEffect;
}

export const lines: readonly Line[] = [
  ...Object.entries(linesByEffect).flatMap(([effect, commands]) =>
    Object.entries(commands).flatMap(([command, variants]) => variants.map((rest) => ({ command, rest, effect }))),
  ),
  ...['purge', 'destroy', 'recreate'].map((command) => ({ command, rest: '--dry-run', effect: 'uses' })),
];

export const lineOf = (command: string): Line => lines.find((line) => line.command === command);

/** The lines that decide the most about labs. */
export const frequentLines: readonly Line[] = [
  ...lines.filter(({ effect }) => effect !== 'uses' && effect !== 'none'),
  ...lines.filter(({ command }) => ['exec', 'init'].includes(command)),
  ...['up', 'up', 'up', 'up', 'up', 'up', 'purge', 'recreate', 'provision', 'status', 'plan', 'start', 'stop'].map(
    lineOf,
  ),
];
