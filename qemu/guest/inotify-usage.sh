# shellcheck shell=dash
# Prints `exhausted SETTING` for each inotify limit that a user of the guest has reached.
set -u
max_watches=$(cat /proc/sys/fs/inotify/max_user_watches) || exit 0
max_instances=$(cat /proc/sys/fs/inotify/max_user_instances) || exit 0
# The link of a descriptor belongs to the user of its process. An instance that a child has inherited counts twice.
# shellcheck disable=SC2012  # ls reads all links in one process
ls -ln /proc/[0-9]*/fd/ 2>/dev/null | awk -v max_watches="$max_watches" -v max_instances="$max_instances" '
  /^\/proc\/.*:$/ { split($0, parts, "/"); pid = parts[3] }
  / -> anon_inode:inotify$/ {
    instances[$3]++
    file = "/proc/" pid "/fdinfo/" $(NF - 2)
    while ((getline line <file) > 0) if (line ~ /^inotify /) watches[$3]++
    close(file)
  }
  END {
    for (user in instances) {
      if (watches[user] >= max_watches + 0) print "exhausted max_user_watches"
      if (instances[user] >= max_instances + 0) print "exhausted max_user_instances"
    }
  }'
