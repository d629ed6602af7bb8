import { describe, expect, it } from 'vitest';
import { exitCodes, type FailureClass } from '../../../src/core/errors/classes.ts';
import { mostSevereClass } from '../../../src/ui/errors.ts';

describe('overall failure class', () => {
  it('keeps a single class', () => {
    for (const name of Object.keys(exitCodes) as FailureClass[]) expect(mostSevereClass([name])).toBe(name);
  });

  it.each([
    [['usage', 'conflict'], 'conflict'],
    [['conflict', 'capability'], 'capability'],
    [['capability', 'resource'], 'resource'],
    [['resource', 'runtime'], 'runtime'],
    [['runtime', 'integrity'], 'integrity'],
    [['integrity', 'cancelled'], 'cancelled'],
  ] as const)('of %j the worst is %s, in either order', (classes, worst) => {
    expect(mostSevereClass(classes)).toBe(worst);
    expect(mostSevereClass([...classes].reverse())).toBe(worst);
  });
});
