# Usage: log-events.pl PATH...
# Watches the paths with inotify. For each MODIFY of a file, and ATTRIB of a directory, prints the path and what the file then
# holds, both in hexadecimal. EVENTS=N selects other events of files.
# It loads no module, so that a copy of the Perl binary can run it in a mini guest.
my ($inotify_init, $inotify_add_watch, $attrib, $create, $is_directory) = (253, 254, 4, 0x100, 0x40000000);
my $wanted = $ENV{EVENTS} || 2;
$| = 1;
my $descriptor = syscall $inotify_init;
open my $events, '<&=', $descriptor or die "inotify: $!";
my %paths;
for my $path (@ARGV) {
  my $watch = syscall $inotify_add_watch, $descriptor, $path, $wanted | $attrib | $create;
  die "$path: $!" if $watch < 0;
  $paths{$watch} = $path;
}
print "ready\n";
while (sysread $events, my $bytes, 65536) {
  while (length $bytes) {
    (my ($watch, $mask, $cookie, $name), $bytes) = unpack 'i I I I/Z a*', $bytes;
    next unless $mask & ($mask & $is_directory ? $attrib : $wanted);
    my $path = $paths{$watch} . ($name eq '' ? '' : "/$name");
    my $text = '';
    if (open my $file, '<', $path) { sysread $file, $text, 65536 }
    print unpack('H*', $path), ' ', unpack('H*', $text), "\n";
  }
}
