# Usage: perl tcp-server.pl
# TCP services for a guest, with a backlog that holds any burst. Uses no modules, so a copy of the interpreter suffices.
$SIG{CHLD} = $SIG{PIPE} = 'IGNORE';

sub serve {
  my ($port, $handle) = @_;
  socket(my $server, 2, 1, 0) or die $!;
  bind($server, pack('SnNx8', 2, $port, 0)) or die $!;
  listen($server, 1024) or die $!;
  return if fork;
  open $_, '+<', '/dev/null' for *STDIN, *STDOUT, *STDERR;
  while (1) { my $client; $handle->($client) if accept($client, $server) }
}

# Echoes one line to each client, but only once 200 of them are connected.
my @held;
serve(8000, sub {
  push @held, shift;
  return if @held < 200;
  for my $client (splice @held) { syswrite $client, scalar readline $client; close $client }
});

# Reads to the end of the stream, then replies with its length and the client's address.
serve(8001, sub {
  my ($client, $total) = (shift, 0);
  return if fork;
  while (my $count = sysread $client, my $bytes, 1 << 20) { $total += $count }
  syswrite $client, "$total " . join '.', unpack 'x4C4', getpeername $client;
  exit;
});

# Never reads.
serve(8002, sub { push @held, shift });
