import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Packs the role `greeter`, which writes `hello` to `result`. Returns a requirements file that names the archive. */
export function packRole(directory: string, result: string): string {
  const [role, archive] = [join(directory, 'greeter'), join(directory, 'greeter.tar.gz')];
  const files = { meta: { galaxy_info: {} }, tasks: [{ raw: `echo hello >>${result}` }] };
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(join(role, name), { recursive: true });
    writeFileSync(join(role, name, 'main.yml'), JSON.stringify(content));
  }
  execFileSync('tar', ['-czf', archive, '-C', directory, 'greeter']);
  return JSON.stringify([{ name: 'greeter', src: `file://${archive}` }]);
}
