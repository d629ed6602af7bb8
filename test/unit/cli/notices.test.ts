import { expect, test } from 'vitest';
import { modelCli } from './model-cli.ts';

test.each(['validate', 'plan', 'up'])('%s succeeds and lists manifest warnings', async (command) => {
  const cli = modelCli();
  cli.manifests.set(
    'paddock.yml',
    'all:\n  vars: { vm_image: local-mini, VM_CPU: 1 }\n  hosts: { web: { ansible_host: 10.10.10.2 } }',
  );
  expect(await cli.run(command)).toMatchObject({
    exit: 0,
    answer: {
      nodes: [{ name: 'web', address: '10.10.10.2' }],
      notices: [{ level: 'warning', reason: 'similar_variable', at: { file: 'paddock.yml', line: 2, column: 33 } }],
    },
  });
});
