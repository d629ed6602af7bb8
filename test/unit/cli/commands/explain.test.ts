import { expect, test } from 'vitest';
import { planDocumentSchema } from '../../../../src/core/report/schemas.ts';
import { modelCli } from '../model-cli.ts';
import { succeed } from '../snapshot-lab.ts';

const outcomes = planDocumentSchema.shape.nodes.element.shape.outcome.options;

test.each(outcomes)('explain knows the outcome %s', async (name) => {
  const cli = modelCli();
  expect(await succeed(cli, `explain ${name}`)).toMatchObject({ kind: 'outcome', name });
  expect((await succeed(cli, 'explain')).outcomes).toContain(name);
});
