import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { authorize } from '../../../../src/core/plan/authorize.ts';
import { stepActions } from '../../../../src/core/plan/steps.ts';
import { byTier } from '../../../setup/tiers.ts';
import { arbitraryDocument, arbitraryLab } from './arbitrary-lab.ts';
import { Interrupted, ModelHost } from './model-host.ts';
import { converged, planOf, buildNode } from './model-lab.ts';

const labAndDocument = fc
  .tuple(arbitraryLab, arbitraryLab)
  .chain(([before, after]) => arbitraryDocument(before).map((state) => ({ after, state })));

const commands = ['up', 'reload', 'resize', 'recreate'];
/** Returns the step kinds of a grant for an existing node. The power state does not affect which kinds are allowed. */
function stepsOf(grant, state) {
  const record = state.nodes[String(grant.node)];
  if (record === undefined) return [];
  const vm = record.uuid < '8' ? 'running' : 'not_running';
  return stepActions(grant, { record, vm, guest: 'not_asked' }).map(({ kind }) => kind);
}

const mildOutcomes = new Set(['unchanged', 'resize', 'recreate']);

const numRuns = byTier({ quick: 20, release: 50 });

describe('planning and authorization', () => {
  test('never grant anything for a node that is absent from the manifest', () => {
    fc.assert(
      fc.property(labAndDocument, fc.constantFrom(...commands), ({ after, state }, command) => {
        const wantedNames = new Set(after.nodes.map(({ spec }) => spec.name));
        const granted = authorize({ command, plan: planOf(after, state) });
        if (granted.ok) expect(granted.value.every(({ node }) => node !== null && wantedNames.has(node))).toBe(true);
      }),
      { numRuns },
    );
  });

  test('never let up, reload or resize replace or remove existing resources', () => {
    fc.assert(
      fc.property(labAndDocument, fc.constantFrom('up', 'reload', 'resize'), ({ after, state }, command) => {
        const granted = authorize({ command, plan: planOf(after, state) });
        const kinds = granted.ok ? granted.value.map(({ kind }) => kind) : [];
        expect(kinds.filter((kind) => kind === 'recreate' || kind === 'destroy')).toEqual([]);
        const steps = granted.ok && command === 'up' ? granted.value.flatMap((grant) => stepsOf(grant, state)) : [];
        expect(steps.filter((kind) => /^(stop|remove|retain|erase)_/u.test(kind))).toEqual([]);
      }),
      { numRuns },
    );
  });

  test('produce the same plan regardless of node order', () => {
    fc.assert(
      fc.property(labAndDocument, ({ after, state }) => {
        const control = { adminAddress: after.adminAddress ?? after.nodes[0]?.spec.address ?? null };
        const turned = { ...after, ...control, nodes: [...after.nodes].reverse() };
        expect(planOf(turned, state).planHash).toBe(planOf({ ...after, ...control }, state).planHash);
      }),
      { numRuns },
    );
  });

  test('a host added above the first changes no other hash and moves no role', () => {
    fc.assert(
      fc.property(arbitraryLab, (lab) => {
        const state = converged(lab);
        const grown = { ...lab, nodes: [buildNode('first', 99), ...lab.nodes] };
        const before = planOf(lab, state);
        const after = planOf(grown, state);
        expect(after.control).toBe(before.control);
        expect(after.nodes.slice(1).map((node) => node.desired?.specHash)).toEqual(
          before.nodes.map((node) => node.desired?.specHash),
        );
      }),
    );
  });

  test('the applied specs are equivalent to the applied manifest', () => {
    fc.assert(
      fc.property(arbitraryLab, (lab) => {
        const plan = planOf(null, converged(lab));
        expect(plan.source).toEqual({ kind: 'applied' });
        expect(plan.nodes.every((node) => node.action === 'none')).toBe(true);
        expect(plan.planHash).toBe(planOf(lab, converged(lab)).planHash);
      }),
    );
  });

  test('the most disruptive outcome takes precedence', () => {
    fc.assert(
      fc.property(labAndDocument, ({ after, state }) => {
        const plan = planOf(after, state);
        for (const node of plan.nodes) {
          if (node.desired === null) expect(node.outcome).toBe('missing');
          else if (node.committed === null) expect(node.outcome).toBe('create');
          else if (plan.drift.length > 0) expect(node.outcome).toBe('envelope-drift');
          else if (node.committed.phase === 'committed') expect(mildOutcomes.has(node.outcome)).toBe(true);
        }
      }),
      { numRuns },
    );
  });
});

/** No command is suggested if a manifest removes `persistent` from a retained disk. The manifest must be edited. */
function fitting({ after, state }) {
  const nodes = after.nodes.map((node) => {
    const own = state.nodes[node.spec.name]?.spec.disks ?? [];
    const isKept = (id) => own.some((disk) => disk.id === id && disk.persistent);
    const disks = node.spec.disks.map((disk) => ({ ...disk, persistent: disk.persistent || isKept(disk.id) }));
    return { ...node, spec: { ...node.spec, disks } };
  });
  return { after: { ...after, nodes }, state };
}

const fittingLabAndDocument = labAndDocument.map(fitting);

/** One node has taken the address of another, and some nodes were created with a different login user. */
function halfWay(state, { from, to, followers }) {
  const records = Object.values(state.nodes);
  const address = records[to % records.length]?.address ?? '';
  const nodes = records.map((record, index) => {
    const { envelope } = record.labSettings;
    const user = (followers >> index) % 2 === 1 ? 'admin' : envelope.user;
    const labSettings = { ...record.labSettings, envelope: { ...envelope, user } };
    const moved = index === from % records.length ? { address, spec: { ...record.spec, address } } : {};
    return [record.name, { ...record, ...moved, labSettings }];
  });
  return { ...state, nodes: Object.fromEntries(nodes) };
}

function withoutAliases(labOrState) {
  return JSON.parse(JSON.stringify(labOrState).replaceAll(/"aliases":\[[^\]]*\]/gu, '"aliases":[]'));
}

/**
 * Runs suggested commands until the plan is empty, as a user whose renames are intended. Removals run first because
 * they block other changes.
 */
function follow(host, desired) {
  for (let round = 0; round < 40; round += 1) {
    const plan = planOf(desired, host.state);
    const advised = plan.nodes.flatMap(({ next }) => (next === null ? [] : [next]));
    advised.push(...plan.renames.map(({ holder }) => ['destroy', holder]));
    const next = advised.find(([command]) => command === 'destroy') ?? advised[0];
    if (next !== undefined) host.run(next, desired);
    else if (plan.heldNames.length === 0) return plan;
    // As `name_held` advises, leave the names out until the other changes are applied.
    else follow(host, withoutAliases(desired));
  }
  throw new Error('the suggested commands do not converge');
}

describe('running the suggested commands on a fault-free host', () => {
  test('converges from any state and then changes nothing', () => {
    fc.assert(
      fc.property(fittingLabAndDocument, ({ after, state }) => {
        const host = new ModelHost(state);
        const plan = follow(host, after);
        expect(plan.nodes.map(({ name, outcome, action }) => ({ name, outcome, action }))).toEqual(
          after.nodes.map(({ spec }) => ({ name: spec.name, outcome: 'unchanged', action: 'none' })),
        );
        const before = { state: host.state, actions: host.done.length };
        host.run(['up'], after);
        expect({ state: host.state, actions: host.done.length }).toEqual(before);
      }),
      { numRuns },
    );
  });

  test('converges after a partial address swap or envelope change', () => {
    fc.assert(
      fc.property(fittingLabAndDocument, fc.nat(), fc.nat(), fc.nat(), ({ after, state }, from, to, followers) => {
        const half = halfWay(withoutAliases(state), { from, to, followers });
        const nodes = after.nodes.map((node) => ({ ...node, spec: { ...node.spec, aliases: [] } }));
        const plan = follow(new ModelHost(half), { ...after, nodes });
        expect(plan.nodes.every(({ action }) => action === 'none')).toBe(true);
      }),
      { numRuns: 2 * numRuns },
    );
  });

  test('converges after a power failure at any point', () => {
    fc.assert(
      fc.property(fittingLabAndDocument, fc.nat({ max: 40 }), ({ after, state }, budget) => {
        const host = new ModelHost(state, budget);
        try {
          follow(host, after);
        } catch (error) {
          if (!(error instanceof Interrupted)) throw error;
        }
        host.resume();
        expect(follow(host, after).nodes.every(({ action }) => action === 'none')).toBe(true);
      }),
      { numRuns },
    );
  });
});
