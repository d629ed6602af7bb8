// Usage: name-server.program.ts ADDRESS [SILENT_ADDRESS]
// A name server on ADDRESS that knows only the address of db.corp.test. Prints a line once it listens.
// Queries to SILENT_ADDRESS get neither an answer nor a refusal.
import { createSocket } from 'node:dgram';

// Run with `node -e`, so the arguments start at index 1.
const [, address, silentAddress] = process.argv;
const headerBytes = 12;
const knownQuestion = Buffer.from('\x02db\x04corp\x04test\x00\x00\x01\x00\x01', 'latin1');
const addressRecord = Buffer.from([0xc0, headerBytes, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, 192, 0, 2, 7]);

const socket = createSocket('udp4');
socket.on('message', (query, client) => {
  const question = query.subarray(headerBytes, query.indexOf(0, headerBytes) + 5);
  const answers = question.equals(knownQuestion) ? [addressRecord] : [];
  const header = Buffer.from([...query.subarray(0, 2), 0x81, 0x80, 0, 1, 0, answers.length, 0, 0, 0, 0]);
  socket.send(Buffer.concat([header, question, ...answers]), client.port, client.address);
});
if (silentAddress !== undefined) createSocket('udp4').bind(53, silentAddress);
socket.bind(53, address, () => process.stdout.write('listening\n'));
