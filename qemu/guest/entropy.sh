# shellcheck shell=dash
# Reseeding of the kernel's random number generator, shared by setup and reseed.sh.

# reseed_kernel SEED: adds SEED, which holds at least 256 random bits, to the entropy pool and makes the generator use it
# at once. A write to /dev/urandom alone takes effect only at the kernel's next periodic reseed.
# printf is a builtin, so the seed appears in no command line.
reseed_kernel() {
  local seed="$1" interpreter
  printf %s "$seed" >/dev/urandom || return 1
  # Perl is first because it starts fastest.
  for interpreter in perl python3 /usr/libexec/platform-python; do
    command -v "$interpreter" >/dev/null || continue
    if printf %s "$seed" | send_reseed_ioctls "$interpreter"; then return 0; fi
  done
  announce_resume
} 2>/dev/null

# send_reseed_ioctls INTERPRETER: sends RNDADDENTROPY with the seed from stdin, then RNDRESEEDCRNG. Before Linux 5.18,
# the second does nothing unless entropy has been credited. The numbers are the same on amd64 and arm64.
send_reseed_ioctls() {
  # shellcheck disable=SC2016  # for Perl
  case $1 in
    perl) perl -e '
      $seed = <STDIN>;
      $entropy = pack("iia*", 256, length($seed), $seed);
      open(DEVICE, ">", "/dev/urandom") && ioctl(DEVICE, 0x40085203, $entropy) && ioctl(DEVICE, 0x5207, 0) or exit 1' ;;
    *) "$1" -IS -c '
import fcntl, struct, sys
seed = sys.stdin.buffer.read()
with open("/dev/urandom", "wb") as device:
    fcntl.ioctl(device, 0x40085203, struct.pack("ii", 256, len(seed)) + seed)
    fcntl.ioctl(device, 0x5207)' ;;
  esac
}

# BusyBox cannot send an ioctl. Opening /dev/snapshot for writing announces a resume from hibernation, for which Linux
# 5.18 and later reseed. Closing it cancels the resume. Only the kernel's log confirms the reseed.
announce_resume() {
  local earlier_reseeds reseeds
  [ -c /dev/snapshot ] || return 1
  earlier_reseeds=$(logged_reseeds)
  true >/dev/snapshot || return 1
  reseeds=$(logged_reseeds) && [ "$reseeds" != "$earlier_reseeds" ]
}

logged_reseeds() { dmesg | grep 'crng reseeded'; }
