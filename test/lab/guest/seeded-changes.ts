// Changes for a Debian guest with nginx and nftables, each with the lines that `paddock changes` must show for it.

/** Defines `deb NAME VERSION`, which builds and installs a package, and `unit NAME COMMAND [SETTING]`. */
export const seedFunctions = String.raw`deb() {
  d=/tmp/$1$2; mkdir -p $d/DEBIAN $d/etc/$1 $d/lib/$1; cd $d
  for f in etc/$1/a etc/$1/b etc/$1/c lib/$1/a lib/$1/b lib/$1/c; do echo $2 >$f; done
  printf "/etc/$1/%s\n" a b c >DEBIAN/conffiles
  printf '%s\n' "Package: $1" "Version: $2" 'Architecture: all' 'Maintainer: none' 'Description: none' >DEBIAN/control
  dpkg-deb -Znone -b . $d.deb; dpkg -i $d.deb
}
unit() { printf '[Service]\nExecStart=%s\n%b\n[Install]\nWantedBy=multi-user.target\n' "$2" "$3" >/etc/systemd/system/$1.service; }
edit() { touch -r $1 /tmp/time; printf X | dd of=$1 conv=notrunc; touch -r /tmp/time $1; }
`;

export const seedPreparation = `deb old 1; deb kept 1
for u in again halted unwanted; do unit $u 'sleep infinity'; done; systemctl enable --now again halted unwanted
useradd deploy; useradd leaver; useradd admin
nft 'add table inet t; add chain inet t in; add rule inet t in tcp dport 23 drop'
mkdir -p /srv/old /srv/new; mount -t tmpfs -o mode=755 tmpfs /srv/old
cd /data; for f in same gone mode owner type; do echo text >$f; done; ln -s one link`;

export const seeds = [
  ['deb fresh 1', 'packages added fresh: 1'],
  ['deb kept 2', 'packages modified kept: 1 → 2'],
  ['dpkg -P old', 'packages removed old: 1'],
  ['echo sed hold | dpkg --set-selections', /^packages modified sed: .*\(held\)$/u],
  ['echo 2 >/etc/fresh/a', 'files added /etc/fresh/a: differs from package fresh'],
  ['edit /lib/fresh/a', 'files added /usr/lib/fresh/a: differs from package fresh'],
  ['chmod 600 /lib/fresh/b', 'files added /usr/lib/fresh/b: mode 0600'],
  ['rm /etc/fresh/b', 'files removed /etc/fresh/b: from package fresh'],
  ['rm /lib/fresh/c', 'files removed /usr/lib/fresh/c: from package fresh'],
  ['rm /lib/kept/c', 'files removed /usr/lib/kept/c'],
  [
    "unit typo ''; systemctl enable typo",
    'services failed typo.service: failed',
    'files added /etc/systemd/system/typo.service',
  ],
  ['systemctl restart again', 'services modified again.service: restarted'],
  ['systemctl stop halted', 'services modified halted.service: running → stopped'],
  ['systemctl --no-reload disable unwanted', 'services modified unwanted.service: not enabled'],
  ...[
    ['new', "'sleep infinity'", 'added new.service: running'],
    ['dead', 'false', 'failed dead.service: failed'],
    // This service is running whenever anyone looks.
    ['loop', String.raw`'timeout 8 sleep 9' 'Restart=always\nRestartSec=0'`, 'failed loop.service: keeps failing'],
  ].map(([name, command, line]) => [
    `unit ${name} ${command}; systemctl --no-reload enable ${name}; systemctl start ${name}`,
    `services ${line}`,
    `files added /etc/systemd/system/${name}.service`,
  ]),
  [
    'systemctl stop nginx',
    'services modified nginx.service: running → stopped',
    'ports removed tcp *:80',
    'ports removed tcp [::]:80',
  ],
  ['setsid -f systemd-socket-activate -d -l 127.0.0.1:514 true >/dev/null 2>&1', 'ports added udp 127.0.0.1:514'],
  ['useradd -r -u 900 -s /bin/false svc', 'accounts added svc: UID 900, shell /bin/false'],
  ['usermod -aG sudo deploy', 'accounts modified deploy: joined sudo'],
  ['usermod -p SECRETHASH admin', 'accounts modified admin: password set'],
  [
    'userdel leaver',
    'accounts removed leaver',
    'files modified /etc/subuid: +0 -1',
    'files modified /etc/subgid: +0 -1',
  ],
  ['groupadd -g 901 ops', 'accounts added group ops: GID 901'],
  ['mount -t tmpfs -o mode=755 tmpfs /srv/new', /^mounts added \/srv\/new: tmpfs/u],
  ['umount /srv/old', /^mounts removed \/srv\/old/u],
  ['mount -o remount,noexec /data', 'mounts modified /data: now noexec'],
  ['echo 7 >/proc/sys/vm/swappiness', 'kernel modified vm.swappiness: 60 → 7'],
  ['nft flush chain inet t in', 'firewall removed inet t in: tcp dport 23 drop'],
  ['nft add rule inet t in tcp dport 443 accept', 'firewall added inet t in: tcp dport 443 accept'],
  ['edit /data/same', 'files modified /data/same: +1 -1'],
  ['edit /usr/share/base-files/motd', /^files modified \/usr\/share\/base-files\/motd: contents/u],
  ['rm /data/gone', 'files removed /data/gone'],
  ['chmod 4750 /data/mode', 'files modified /data/mode: mode 0644 → 4750'],
  ['chown deploy /data/owner', 'files modified /data/owner: owner root:root → deploy:root'],
  ['rm /data/type; mkdir /data/type', 'files modified /data/type/: file → directory'],
  ['ln -sfn two /data/link', 'files modified /data/link: link to one → two'],
  ['ln -s /etc/motd /data/added', 'files added /data/added: link to /etc/motd'],
  ["touch '/data/two\nlines'", 'files added /data/two\nlines'],
  [String.raw`touch "/data/it's \$(reboot) a\\b"`, "files added /data/it's $(reboot) a\\b"],
  ['mkdir /opt/many; cd /opt/many; touch $(seq 50)', 'files added /opt/many/: 50 added'],
  // These are no changes.
  ['cp /etc/fstab /tmp; cp /tmp/fstab /etc; cp /usr/bin/yes /tmp; cp /tmp/yes /usr/bin; touch /var/log/new'],
];
