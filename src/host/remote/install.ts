// Installs this Paddock on a server, together with its runtime if the server has no usable Node.js.
import { fail, type Failed, failure, ok, type Result } from '../../core/errors/result.ts';
import { sshErrorStatus } from '../../core/guest/ssh.ts';
import {
  absentStatus,
  checkRuntimeScript,
  installRuntimeScript,
  installScript,
  parseProbe,
  probeScript,
  type ServerProbe,
} from '../../core/remote/scripts.ts';
import { lastMessage } from '../../core/remote/server.ts';
import type { Build } from './build.ts';

export interface SessionEnd {
  /** That of ssh's own errors, if it was killed. */
  readonly status: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface ServerShell {
  readonly server: string;
  run(script: string, input?: Uint8Array): Promise<SessionEnd>;
  explain(end: SessionEnd): Failed;
  /** Tells a waiting user what is happening. */
  notify(text: string): void;
}

export async function installBuild(
  shell: ServerShell,
  build: Build,
  existing: 'keep' | 'replace',
): Promise<Result<void>> {
  const [probed, archive] = await Promise.all([shell.run(probeScript), build.pack()]);
  const probe = parseProbe(probed.stdout);
  if (probe === null) return shell.explain(probed);
  const runtime = probe.hasUsableNode ? ok(null) : await installRuntime(shell, build, probe);
  if (!runtime.ok) return runtime;
  const installed = await shell.run(installScript(build.digest, existing, runtime.value), archive);
  return installed.status === 0 ? ok(undefined) : shell.explain(installed);
}

/** Returns the SHA-256 of the runtime. A copy that cannot run stays on the server, so that it is not sent again. */
async function installRuntime(shell: ServerShell, build: Build, probe: ServerProbe): Promise<Result<string>> {
  const { server } = shell;
  const refuse = (detail: string): Failed =>
    fail(failure('remote_node_unusable', { server, found: probe.nodeVersion, detail }));
  const runtime = build.readRuntime();
  if (runtime?.platform !== probe.platform)
    return refuse(`only a packaged Paddock for ${probe.platform} can send its own`);
  let checked = await shell.run(checkRuntimeScript(runtime.sha256));
  if (checked.status === absentStatus) {
    shell.notify(`sending Node.js to ${server} (once)\n`);
    const sent = await shell.run(installRuntimeScript(runtime.sha256), await runtime.pack());
    if (sent.status !== 0) return shell.explain(sent);
    checked = await shell.run(checkRuntimeScript(runtime.sha256));
  }
  if (checked.status === 0) return ok(runtime.sha256);
  if (checked.status === sshErrorStatus) return shell.explain(checked);
  return refuse(
    `the one from Paddock's package does not run there (${lastMessage(checked.stderr) ?? `exit status ${checked.status}`})`,
  );
}
