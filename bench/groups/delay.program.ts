import { connect, createServer, type Socket } from 'node:net';

/**
 * Relays TCP from a loopback port with a delay in each direction. The arguments are the port, the target's address and
 * port, and the round trip in milliseconds. A new connection first waits one round trip, like a TCP handshake.
 */
const [port, address, targetPort, roundTripMs] = process.argv.slice(2);

function relay(from: Socket, to: Socket): void {
  const later = (action: () => unknown) => setTimeout(action, Number(roundTripMs) / 2);
  from.on('data', (chunk) => later(() => to.write(chunk)));
  from.on('close', () => later(() => to.end())).on('error', () => undefined);
}

createServer({ noDelay: true, pauseOnConnect: true }, (client) => {
  setTimeout(() => {
    const server = connect({ host: address, port: Number(targetPort), noDelay: true });
    relay(client, server);
    relay(server, client);
    client.resume();
  }, Number(roundTripMs));
}).listen(Number(port), '127.0.0.1', () => process.stdout.write('listening\n'));
