import { describe, expect, it } from 'vitest';
import { mostSevereClass } from '../../../src/ui/errors.ts';

describe('overall failure class', () => {
  it.each([
    [['usage', 'conflict'], 'conflict'],
    [['conflict', 'capability'], 'capability'],
    [['capability', 'resource'], 'resource'],
    [['resource', 'runtime'], 'runtime'],
    [['runtime', 'integrity'], 'integrity'],
    [['integrity', 'cancelled'], 'cancelled'],
  ])('of %j the worst is %s, in either order', (classes, worst) => {
    expect(mostSevereClass(classes)).toBe(worst);
    expect(mostSevereClass([...classes].reverse())).toBe(worst);
  });
});
