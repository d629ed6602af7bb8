# shellcheck shell=dash
# Describes the guest for `paddock changes`, and writes nothing. src/core/changes/survey.ts reads the output.
# Global MARK: a random word that starts each part of the output, so that no name or text can imitate a part.
# Global MANAGER: dpkg, rpm or empty.
# Global RPM_DATABASE: the directory of rpm's database.

# The exit status of a section for which the guest lacks the software.
UNSUPPORTED=99

# survey MARK UNREAD_DIRECTORY...: after the sections, the host sends calls of the `send_*` functions.
survey() {
  local name
  MARK=$1
  shift
  export LC_ALL=C TZ=UTC PATH=/usr/sbin:/usr/bin:/sbin:/bin
  cd / || return 1
  find_manager
  for name in services boot packages ports accounts mounts kernel firewall; do section "$name"; done </dev/null
  section files "$@" </dev/null
  printf '%sready\n%s' "$MARK" "$MARK"
  eval "$(cat)"
  printf '%sdone\n%s' "$MARK" "$MARK"
}

# section NAME [ARGUMENT...]
section() {
  local name="$1" errors status
  shift
  printf '%ssection\n' "$MARK"
  { errors=$("survey_$name" "$@" 2>&1 >&3); } 3>&1
  status=$?
  printf '%send\n%s %s\n%s' "$MARK" "$name" "$status" "$errors"
}

# A query would create a missing database of rpm.
find_manager() {
  MANAGER=dpkg
  [ ! -s /var/lib/dpkg/status ] || return 0
  MANAGER=rpm
  for RPM_DATABASE in /usr/lib/sysimage/rpm /var/lib/rpm; do
    [ ! -s "$RPM_DATABASE/rpmdb.sqlite" ] && [ ! -s "$RPM_DATABASE/Packages" ] && [ ! -s "$RPM_DATABASE/Packages.db" ] || return 0
  done
  MANAGER=''
}

survey_services() {
  if [ ! -d /run/systemd/system ]; then
    echo 'the guest has no systemd' >&2
    return $UNSUPPORTED
  fi
  # Logins work before the boot has started all services.
  timeout 300 systemctl is-system-running --wait >/dev/null 2>&1
  if [ $? -eq 124 ]; then
    echo 'the boot has not finished' >&2
    return 1
  fi
  print_units active,activating,deactivating,reloading &&
    find /run/systemd/units -ignore_readdir_race -name 'invocation:*' -printf '%f %l\n' || return
  # A generator enables instances such as postgresql@15-main.service.
  [ ! -d /run/systemd/generator ] || find /run/systemd/generator -path '*.service.wants/*@*' -printf 'generated %f\n'
}

survey_boot() { cat /proc/sys/kernel/random/boot_id; }

# Prints `NAME VERSION [SELECTION STATUS]`.
survey_packages() {
  case $MANAGER in
    dpkg) dpkg-query -W -f '${binary:Package} ${Version} ${db:Status-Want} ${db:Status-Status}\n' ;;
    rpm) rpm --dbpath "$RPM_DATABASE" -qa --qf '%{NAME} %{EVR}%|ARCH?{.%{ARCH}}|\n' ;;
    *)
      echo 'the guest has neither dpkg nor rpm' >&2
      return $UNSUPPORTED
      ;;
  esac
}

survey_ports() {
  cd /proc/net || return 1
  if [ -e tcp6 ]; then set -- tcp6 udp6; fi
  grep -H -e local_address -e '0:0000 0[A7] ' tcp udp "$@"
}

survey_accounts() {
  cd /etc || return 1
  if [ -e shadow ]; then set -- shadow; fi
  grep -H : passwd group "$@"
}

survey_mounts() {
  if [ -e /proc/swaps ]; then set -- /proc/swaps; fi
  cat /proc/mounts "$@"
}

# A file that nobody can write is a counter. Entering binfmt_misc would mount it, and reading stat_refresh is an action.
survey_kernel() {
  cd /proc/sys || return 1
  find . -name binfmt_misc -prune -o -type f -perm -600 ! -name stat_refresh ! -name '*_key' ! -name '*_secret' \
    -exec grep -sH '' {} + 2>/dev/null
  grep -H '' ./kernel/osrelease ../cmdline
}

# Each tool would load its kernel module, without which no rule can exist.
survey_firewall() {
  local family tool release users=0
  for family in ip ip6; do
    read -r _ 2>/dev/null <"/proc/net/${family}_tables_names" || continue
    tool=$(command -v "${family}tables-legacy-save" || echo "${family}tables-save")
    echo "family $family" && "$tool" || return 1
  done
  read -r release </proc/sys/kernel/osrelease
  [ -d /sys/module/nf_tables ] || grep -qs /nf_tables.ko "/lib/modules/$release/modules.builtin" || return 0
  if command -v nft >/dev/null; then
    nft --stateless list ruleset
  elif command -v iptables-nft-save >/dev/null; then
    echo 'family ip' && iptables-nft-save && echo 'family ip6' && ip6tables-nft-save
  elif read -r users 2>/dev/null </sys/module/nf_tables/refcnt && [ "$users" != 0 ]; then
    echo 'the guest has rules, but neither nft nor iptables' >&2
    return 1
  fi
}

# survey_files UNREAD_DIRECTORY...: prints `MODE UID:GID SIZE INODE|MTIME|CTIME|PATH//LINK_TARGET`.
# No path contains `//`.
survey_files() {
  local path device root rest status=0 seen=' ' unread='-path /proc'
  for path; do unread="$unread -o -path $path"; done
  set -- /
  while read -r _ _ device root path rest; do
    case ${rest#*- } in ext[234]\ * | xfs\ * | vfat\ * | f2fs\ * | zfs\ *) ;; btrfs\ *) device=$device$root root=/ ;; *) continue ;; esac
    # A bind mount would list the same files again.
    case $root$seen in *" $device "*) continue ;; '/ '*) seen="$seen$device " ;; *) continue ;; esac
    case $path in /) ;; *\\*) set -- "$@" "$(printf %b "$(printf %s "$path" | sed 's/\\/&0/g')")" ;; *) set -- "$@" "$path" ;; esac
  done </proc/self/mountinfo
  # With several starting points, BusyBox would list each disk below the others too.
  # shellcheck disable=SC2086 # a list of words
  for path; do list_files "$path" -xdev \( ! -type d -o ! \( $unread \) -o -prune \) || status=1; done
  return "$status"
}

# Omits the placeholders of the host's worktrees, and the directories that were created for them.
list_files() {
  local list=/var/lib/paddock/placeholders pattern
  [ ! -s "$list" ] || while IFS= read -r pattern; do set -- "$@" ! -path "$pattern"; done <<EOF
$(sed 's/[][*?\\]/\\&/g' "$list")
EOF
  if find / -maxdepth 0 -printf '' 2>/dev/null; then
    find "$@" -printf "${MARK}f\\n%M %U:%G %s %i|%T@|%C@|%p//%l"
  else
    # The error of find about a missing program would look like that about a deleted file.
    stat / >/dev/null || return
    find "$@" -exec stat -c "${MARK}stat
%A %u:%g %s %i|%y|%z|%n//%N" {} +
  fi
}

# send_digests FILE...: uses the algorithm of the package manager, to recognize the unmodified files of a package.
send_digests() {
  printf '%sdigests\n' "$MARK"
  if [ "$MANAGER" = dpkg ]; then md5sum "$@"; else sha256sum "$@"; fi
} 2>/dev/null

# send_texts MAX_BYTES FILE...: one process reads all files. Its own environment serves as the separator.
send_texts() {
  local limit="$1" file
  shift
  for file; do
    shift
    set -- "$@" /proc/self/environ "$file"
  done
  env -i "${MARK}text
=" head -q -c "$limit" "$@"
} 2>/dev/null

# send_listings PACKAGE...: prints the files of each package below one or more lines `==> PACKAGE.SUFFIX <==`.
send_listings() {
  local name
  printf '%slistings\n' "$MARK"
  if [ "$MANAGER" = rpm ]; then
    rpm --dbpath "$RPM_DATABASE" -q --qf \
      '==> %{NAME}.rpm <==\n[%{FILEDIGESTS} %{FILEMODES:perms} %{FILEUSERNAME}:%{FILEGROUPNAME} %{FILENAMES}\n]' -- "$@"
    return
  fi
  dpkg-query -W -f '==> ${binary:Package}.conffiles <==\n${Conffiles}\n' -- "$@"
  for name; do
    shift
    set -- "$@" "$name.list" "$name.md5sums"
  done
  cd /var/lib/dpkg/info && tail -v -n +1 -- "$@"
} 2>/dev/null
