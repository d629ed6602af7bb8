// Operations that check and prepare the host.
import { ok, type Result } from '../../core/errors/result.ts';
import type { LoadedManifest, ManifestLocation } from '../../core/manifest/loaded.ts';
import { parseTimeout } from '../../core/provision/timeout.ts';
import type { BootReport } from '../../core/report/boot-check.ts';
import type { SetUpHostReport } from '../../core/report/reports.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { bootCheckImage } from '../../lab/default-image.ts';
import type { LabPorts } from '../../lab/environment.ts';
import { isAbsentManifest, loadManifest } from '../../lab/manifest.ts';
import { vagrantfileNameIn } from '../../lab/selection/selection.ts';
import { inLab } from '../implement.ts';
import type { CallContext } from '../other-operations.ts';
import type { LabRequest } from '../specs.ts';
import { removeAbandonedTrialLabs } from './boot-check/trial-lab.ts';
import { doctor } from './doctor.ts';
import { purposesOf, setUpHost } from './setup.ts';

export const work = inLab({
  async doctor(ports, _request, context) {
    await removeAbandonedTrialLabs(context, ports);
    const arch = await manifestArch(ports, context.cwd);
    return ok(await doctor(ports, arch === 'native' ? ports.resources.arch() : arch));
  },
  'doctor --boot': checkBoot,
  setup: setUp,
});

async function checkBoot(
  ports: LabPorts,
  { boot, timeout }: LabRequest<'doctor --boot'>,
  context: CallContext,
): Promise<Result<BootReport>> {
  const image = typeof boot === 'string' ? boot : null;
  const timeoutSeconds = timeout === null ? null : parseTimeout(timeout);
  const manifest = await loadManifest(ports, { file: null, cwd: context.cwd });
  if (image === null && !manifest.ok && manifest.failures.some(({ reason }) => reason !== 'manifest_not_found'))
    return manifest;
  // The project's first node supplies the defaults.
  const node = manifest.ok ? manifest.value.desired.nodes[0] : undefined;
  const named = image ?? node?.spec.image;
  const selector = named === undefined ? await bootCheckImage(context.env, context.readOnlyPorts) : ok(named);
  if (!selector.ok) return selector;
  const { runBootCheck } = await import('./boot-check/run.ts');
  const bootTimeoutSeconds = timeoutSeconds ?? node?.bootTimeoutSeconds ?? null;
  const requested = manifest.ok ? manifest.value.desired.envelope.arch : 'native';
  const arch = requested === 'native' ? null : requested;
  const request = { selector: selector.value.toLowerCase(), arch, timeoutSeconds, bootTimeoutSeconds };
  return runBootCheck(request, ports, context);
}

async function setUp(
  ports: LabPorts,
  request: LabRequest<'setup'>,
  context: CallContext,
): Promise<Result<SetUpHostReport>> {
  const manifest = await manifestForSetup(ports, { file: request.file, cwd: context.cwd });
  const projectArch = manifest?.desired.envelope.arch ?? 'native';
  const implied = manifest === null ? [] : purposesOf(manifest.desired);
  // A server has no project files, and its client runs the playbooks.
  const isServer = ports.client !== undefined;
  if (isServer && implied.includes('playbooks'))
    ports.events.emit({ kind: 'note', text: 'note: playbooks run on the client, so install Ansible there' });
  const directories = isServer ? [] : [context.cwd, manifest?.inventory.directory, context.selected?.project];
  const purposes = implied.filter((purpose) => !isServer || purpose !== 'playbooks');
  if (directories.some((each) => each && vagrantfileNameIn(each))) purposes.push('vagrantfile');
  return setUpHost(ports, { ...request, purposes, ...(projectArch !== 'native' && { projectArch }) });
}

/** A host can be set up without a valid manifest. */
async function manifestForSetup(ports: LabPorts, location: ManifestLocation): Promise<LoadedManifest | null> {
  const manifest = await loadManifest(ports, location);
  if (manifest.ok) return manifest.value;
  if (location.file !== null || !manifest.failures.every(isAbsentManifest)) {
    const causes = manifest.failures.slice(0, 1);
    ports.events.emit({ kind: 'warning', node: null, warning: warning('project_tools_unknown', { causes }) });
  }
  return null;
}

/** The `vm_arch` of the project's manifest, or `native` if there is no valid manifest. */
async function manifestArch(ports: LabPorts, cwd: string | null): Promise<'native' | 'amd64' | 'arm64'> {
  const manifest = await loadManifest(ports, { file: null, cwd });
  return manifest.ok ? manifest.value.desired.envelope.arch : 'native';
}
