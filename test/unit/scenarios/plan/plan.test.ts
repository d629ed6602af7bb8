import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { parseManifest } from '../../../../src/core/manifest/inventory.ts';
import { resolveManifest } from '../../../../src/core/manifest/resolve.ts';
import { planDocumentSchema } from '../../../../src/core/report/schemas.ts';
import { planJson, planText } from '../../../../src/ui/plan.ts';
import { converged, planOf, sha256, withRecord } from '../../core/plan/model-lab.ts';
import { onTerminal } from '../../ui/terminal.ts';

/**
 * Each scenario is a directory with optional inputs: `before.yml` is the applied, running lab, `lives.json` describes
 * its incomplete instances, and `paddock.yml` is the new manifest (by default, the applied specs). `plan.txt` holds
 * the exact expected output, on a terminal of 80 columns. `every-outcome` also has the exact JSON document.
 */
const here = new URL('.', import.meta.url);
const names = readdirSync(here, { withFileTypes: true }).flatMap((entry) => (entry.isDirectory() ? [entry.name] : []));

function resolved(file) {
  if (!existsSync(file)) return null;
  const manifest = parseManifest(readFileSync(file, 'utf8'), 'paddock.yml');
  const desired = manifest.ok ? resolveManifest(manifest.value) : manifest;
  if (!desired.ok) throw new Error(JSON.stringify(desired.failures));
  return desired.value;
}


function recorded(folder) {
  const before = resolved(new URL('before.yml', folder));
  if (before === null) return null;
  const lives = new URL('lives.json', folder);
  const changes = existsSync(lives) ? (JSON.parse(readFileSync(lives, 'utf8'))) : {};
  return Object.entries(changes).reduce((state, [name, { life: phase, power }]) => {
    const vm = { ...state.nodes[name].vm, ...(power === undefined ? {} : { outputs: { power } }) };
    return withRecord(state, name, { vm, ...(phase === undefined ? {} : { phase }) });
  }, converged(before));
}

describe('plan scenarios', () => {
  test('at least one scenario exists', () => {
    expect(names.length).toBeGreaterThan(6);
  });

  test.each(names)('%s', async (name) => {
    const folder = new URL(`${name}/`, here);
    const manifest = new URL('paddock.yml', folder);
    const digest = existsSync(manifest) ? sha256(readFileSync(manifest, 'utf8')) : '';
    const source = { kind: 'file', path: 'paddock.yml', sha256: digest };
    const plan = planOf(resolved(manifest), recorded(folder), { source });
    const view = { probed: null, commandOptions: { file: null, home: null }, note: null };
    const document = planJson(plan, view);
    expect(planDocumentSchema.parse(document)).toEqual(document);
    expect(document.envelope.drift).toEqual(plan.drift);
    expect(document.blocked).toMatchObject(plan.blocked.map(({ reason, nodes }) => ({ reason, nodes })));
    for (const obstacle of document.nodes.flatMap(({ obstacles }) => obstacles))
      expect(document.blocked).toContainEqual(expect.objectContaining(obstacle));
    await expect(`${onTerminal(planText(plan, { ...view, color: false }))}\n`).toMatchFileSnapshot(`${name}/plan.txt`);
    if (name === 'every-outcome')
      await expect(`${JSON.stringify(document, null, 2)}\n`).toMatchFileSnapshot(`${name}/plan.json`);
  });
});
