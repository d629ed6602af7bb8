// Usage: mirror.program IMAGE FAMILY
// Serves the image, and prints the mirror's URL. Runs as a process so that it can enter a network namespace.
import { startMirror } from '../fakes/image-mirror.ts';

void startMirror().then(async (mirror) => {
  await mirror.publish(process.argv[3], { file: process.argv[2] });
  process.stdout.write(mirror.url);
});
