# Returns each datagram that reaches ADDRESS PORT, or answers "who" with the sender. It needs no module, so that the
# mini guest can run it with a copy of the host's perl.
socket( my $server, 2, 2, 0 ) or die "socket: $!";
bind( $server, pack( 'S n C4 x8', 2, $ARGV[1], split( /\./, $ARGV[0] ) ) ) or die "bind: $!";
exit if fork;
close $_ for *STDIN, *STDOUT, *STDERR;
while ( my $client = recv( $server, my $data, 65535, 0 ) ) {
    my ( $port, @address ) = unpack( 'x2 n C4', $client );
    send( $server, $data eq 'who' ? join( '.', @address ) . ":$port" : $data, 0, $client );
}
