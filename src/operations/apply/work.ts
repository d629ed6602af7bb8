import { describeFailures, plainCommand } from '../../core/errors/catalog.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import type { Notice } from '../../core/manifest/diagnostics.ts';
import type { ResolvedLab } from '../../core/manifest/model.ts';
import type { PlanSource } from '../../core/plan/model.ts';
import type { MissingImage } from '../../core/report/schemas.ts';
import { requireCopyable } from '../../engine/checkouts/copyable.ts';
import type { PlanCheckPorts } from '../../engine/preflight/findings.ts';
import { type OperationContext, outputOptions, withPorts } from '../../lab/context.ts';
import type { ReadOnlyPorts } from '../../lab/environment.ts';
import { withImageUrls } from '../../lab/hosted-images.ts';
import { loadManifest } from '../../lab/manifest.ts';
import { inLab, plain } from '../implement.ts';
import type { OptionsOf } from '../specs.ts';
import type { CheckedPlan } from './plan.ts';

interface Validated {
  readonly desired: Pick<ResolvedLab, 'envelope' | 'runtime' | 'nodes' | 'skipped' | 'notices'>;
  readonly source: PlanSource;
  readonly missingImages: readonly MissingImage[];
}

export interface Planned extends CheckedPlan {
  readonly probed: Awaited<ReturnType<ReadOnlyPorts['cachedAccelerator']>>;
}

// `validate` and `plan` must not wait for the code of the other operations to load.
const loadApply = () => import('./apply.ts');

export const work = {
  ...plain({
    validate,
    plan,
    up: async (request, context) => (await loadApply()).apply('up', request, context),
    reload: async (request, context) => (await loadApply()).apply('reload', request, context),
    resize: async (request, context) => (await loadApply()).apply('resize', request, context),
    recreate: async (request, context) => (await loadApply()).apply('recreate', request, context),
    'recreate preview': async (request, context) => (await loadApply()).previewRebuild(request, context),
    provision: (request, context) =>
      withPorts(context, async (ports) => (await import('./steps.ts')).applySteps(ports, request, context)),
  }),
  ...inLab({
    async 'provision --script'(ports, request, context) {
      const script = await ports.scripts.read(request.script, request.signal);
      if (!script.ok) return script;
      const { provision } = await import('../../engine/guests/scripts.ts');
      return provision(ports, { ...request, script: script.value, ...outputOptions(context) });
    },
  }),
};

async function validate({ file }: OptionsOf<'validate'>, context: OperationContext): Promise<Result<Validated>> {
  const ports = context.readOnlyPorts();
  if (!ports.ok) return ports;
  const server = context.selected?.remote?.server;
  const shareServer = server === undefined ? undefined : { name: server, home: null };
  const manifest = await loadManifest(ports.value, { file, cwd: context.cwd }, shareServer);
  if (!manifest.ok) return manifest;
  const { loadProvisioning } = await import('../../lab/provisioning.ts');
  const steps = await loadProvisioning(ports.value, manifest.value, context.env);
  if (!steps.ok) return steps;
  const { envelope, runtime, nodes, skipped } = manifest.value.desired;
  const specs = nodes.map(({ spec }) => spec);
  const { findMissingImages } = await import('../../engine/preflight/images.ts');
  // The check of a remote lab's manifest needs no connection, so its images are left to `plan`.
  const checked = server === undefined ? specs : [];
  const lookup = withImageUrls(await ports.value.inspection(), manifest.value.desired.imageUrls);
  const missingImages = await findMissingImages(lookup, checked, envelope.arch);
  const notices = [...manifest.value.desired.notices, ...(await checkoutNotices(lookup, nodes))];
  return ok({ desired: { envelope, runtime, nodes, skipped, notices }, source: manifest.value.source, missingImages });
}

/** These are not errors, because a node that exists needs no further copy. */
async function checkoutNotices(
  ports: Pick<PlanCheckPorts, 'checkouts'>,
  nodes: ResolvedLab['nodes'],
): Promise<Notice[]> {
  const notices = new Map<string, Notice>();
  for (const { spec, at } of nodes) {
    const copyable = await requireCopyable(ports, [spec]);
    for (const each of copyable.ok ? [] : copyable.failures) {
      const message = describeFailures([each], plainCommand);
      if (!notices.has(message))
        notices.set(message, { level: 'warning', reason: 'checkout_not_copyable', at, message });
    }
  }
  return [...notices.values()];
}

async function plan(
  { file, nodes, ignoresProtection, cache, fromLab }: OptionsOf<'plan'>,
  context: OperationContext,
): Promise<Result<Planned>> {
  const ports = context.readOnlyPorts();
  if (!ports.ok) return ports;
  const { planLab } = await import('./plan.ts');
  const source =
    fromLab === null ? ok(undefined) : await (await import('../../lab/source-lab.ts')).readSource(fromLab, context);
  if (!source.ok) return source;
  const planned = await planLab(ports.value, {
    file,
    cwd: context.cwd,
    scope: nodes,
    env: context.env,
    ignoresProtection,
    from: source.value,
    cache: { option: cache, ports: () => context.ports() },
  });
  if (!planned.ok) return planned;
  return ok({ ...planned.value, probed: await ports.value.cachedAccelerator(planned.value.plan.envelope.arch) });
}
