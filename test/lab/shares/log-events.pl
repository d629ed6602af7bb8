# Usage: log-events.pl PATH...
# Watches the paths with inotify. For each MODIFY event, prints the path and what the file then holds, both in hexadecimal.
# It loads no module, so that a copy of the Perl binary can run it in a mini guest.
my ($inotify_init, $inotify_add_watch, $modify) = (253, 254, 2);
$| = 1;
my $descriptor = syscall $inotify_init;
open my $events, '<&=', $descriptor or die "inotify: $!";
my %paths;
for my $path (@ARGV) {
  my $watch = syscall $inotify_add_watch, $descriptor, $path, $modify;
  die "$path: $!" if $watch < 0;
  $paths{$watch} = $path;
}
print "ready\n";
while (sysread $events, my $bytes, 65536) {
  while (length $bytes) {
    (my ($watch, $mask, $cookie, $name), $bytes) = unpack 'i I I I/Z a*', $bytes;
    next unless $mask & $modify;
    my $path = $paths{$watch} . ($name eq '' ? '' : "/$name");
    my $text = '';
    if (open my $file, '<', $path) { sysread $file, $text, 65536 }
    print unpack('H*', $path), ' ', unpack('H*', $text), "\n";
  }
}
