import { execa } from 'execa';
import { writeProject } from '../test/lab/ansible-project.ts';
import { openLab } from '../test/lab/open-lab.ts';
import { timed } from './baseline.ts';
import { miniManifest, run } from './labs.ts';

/**
 * Times a playbook with one `debug` task, which opens no connection, with and without `paddock` in front. The argument is
 * the number of rounds. Prints the times as JSON.
 */
const rounds = Number(process.argv[2]);
const args = ['-i', 'paddock.yml', 'debug.yml'];
const times = { wrapped: [] as number[], plain: [] as number[] };
const lab = openLab({ manifest: miniManifest(1) });

try {
  writeProject(lab.folder, { 'debug.yml': [{ hosts: 'all', gather_facts: false, tasks: [{ debug: {} }] }] });
  await run(lab, ['up']);
  const options = { cwd: lab.folder, env: { ...lab.env, LC_ALL: 'C.UTF-8' }, extendEnv: false };
  for (let round = 0; round < rounds; round += 1) {
    times.wrapped.push(await timed(() => run(lab, ['ansible-playbook', ...args])));
    times.plain.push(await timed(() => execa('ansible-playbook', args, options)));
  }
} finally {
  await lab.close();
}
process.stdout.write(`${JSON.stringify(times)}\n`);
