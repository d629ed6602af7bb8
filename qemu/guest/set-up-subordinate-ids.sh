# shellcheck shell=dash
# Rootless containers need subordinate IDs, which useradd does not give to a user with a uid below 1000.

# grant_subordinate_ids USER FILE: adds a range after all others, unless the user has one or the image lacks the file.
grant_subordinate_ids() {
  local user="$1" file="$2" name first count next=100000 separator=''
  [ -f "$file" ] || return 0
  while IFS=: read -r name first count || { [ -n "$name" ] && separator=$NL; }; do
    [ "$name" != "$user" ] || return 0
    case $first:$count in *[!0-9:]* | :* | *: | *:*:* | 0[0-9]* | *:0[0-9]*) continue ;; esac
    [ $((first + count)) -le "$next" ] || next=$((first + count))
  done <"$file"
  printf '%s%s:%s:65536\n' "$separator" "$user" "$next" >>"$file"
}
