// `npm run record` plays scripts/demo.tape in a real terminal with VHS, and saves the recording as docs/demo.gif.
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cache, program, root } from './lib/checkout.mjs';

// The mini image and software emulation work on every host.
const manifest = `all:
  vars: { vm_image: local-mini, vm_accel: tcg, vm_cpu: 1, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: web, vm_mem: 256MiB }
    10.10.10.11: { nodename: db, vm_mem: 512MiB }
    10.10.10.12: { nodename: queue, vm_mem: 256MiB }
`;

execFileSync(process.execPath, [join(root, 'scripts', 'build.mjs'), '--if-stale']);
// The recording shows this path, so it must not come from the user's TMPDIR.
const home = mkdtempSync('/tmp/lab-');
const env = { HOME: home, PATH: `${home}/bin:${process.env.PATH}`, PADDOCK_CACHE: cache, PADDOCK_DNS_CHECK: 'off' };
const inherited = Object.entries(process.env).filter(([name]) => !/^(?:PADDOCK_.*|CI|NO_COLOR)$/u.test(name));
const options = {
  cwd: home,
  env: { ...Object.fromEntries(inherited), ...env },
  stdio: 'inherit',
  timeout: 20 * 60_000,
};
mkdirSync(join(home, 'bin'));
symlinkSync(program, join(home, 'bin', 'paddock'));
writeFileSync(join(home, 'paddock.yml'), manifest);
try {
  execFileSync('paddock', ['image', 'build', 'mini'], options);
  execFileSync('vhs', [join(root, 'scripts', 'demo.tape')], options);
  copyFileSync(join(home, 'demo.gif'), join(root, 'docs', 'demo.gif'));
} finally {
  execFileSync('paddock', ['purge', '--yes'], options);
  rmSync(home, { recursive: true });
}
