import { describe, expect, test } from 'vitest';
import { failure } from '../../../src/core/errors/result.ts';
import { plainNodes } from '../engine/lab.ts';
import { modelCli } from './model-cli.ts';

const manifest = (cpus) => plainNodes(2).replace('node-1', `node-1, vm_cpu: ${cpus}`);

async function labOf(file) {
  const cli = modelCli();
  cli.manifests.set(file, manifest(1));
  expect(await cli.run(`up -f ${file}`)).toMatchObject({ exit: 0 });
  return cli;
}

/** Creates a lab with an interrupted resize. */
async function interruptedResize(file) {
  const cli = await labOf(file);
  cli.manifests.set(file, manifest(3));
  cli.host.failing.set('plug node-1 3', [
    failure('vm_refused', { node: 'node-1', command: 'device_add', detail: 'no more' }),
  ]);
  expect((await cli.run(`resize -f ${file} node-1`)).exit).not.toBe(0);
  return cli;
}

const resizeAdvice = async (cli) => {
  const { answer } = await cli.run('status');
  const [, node] = answer.nodes ?? [];
  return node?.resize?.next ?? '';
};

async function recoverAdvice(cli) {
  const { answer } = await cli.run('recover --dry-run');
  const { operations } = answer;
  return operations.flatMap(({ steps }) => steps.map(({ next }) => next));
}

describe('commands that read no manifest suggest the manifest that created the lab', () => {
  test('status suggests a command that finishes an interrupted resize', async () => {
    const cli = await interruptedResize('other.yml');
    expect(await resizeAdvice(cli)).toBe('paddock resize -f /work/other.yml node-1');
    expect(await cli.run(await resizeAdvice(cli))).toMatchObject({
      exit: 0,
      answer: { nodes: [{ action: 'resized' }] },
    });
    expect(await resizeAdvice(cli)).toBe('');
  });

  test('names the manifest even if another would be discovered', async () => {
    const cli = await interruptedResize('other.yml');
    cli.manifests.set('paddock.yml', manifest(2));
    expect(await resizeAdvice(cli)).toBe('paddock resize -f /work/other.yml node-1');
  });

  test('omits a manifest that is discovered automatically', async () => {
    expect(await resizeAdvice(await interruptedResize('paddock.yml'))).toBe('paddock resize node-1');
  });

  test('falls back to the saved manifest if the file is missing', async () => {
    const cli = await interruptedResize('other.yml');
    cli.manifests.delete('other.yml');
    expect(await resizeAdvice(cli)).toMatch(/^paddock resize -f \/inputs\/[0-9a-f-]{36}\/manifest\.yml node-1$/u);
  });

  test('recover suggests a command that finishes a killed operation', async () => {
    const cli = await labOf('other.yml');
    await cli.killedAt('recreate -f other.yml --yes node-1', 'before hypervisor.launch');
    const [next] = await recoverAdvice(cli);
    expect(next).toBe('paddock recreate -f /work/other.yml node-1');
    expect(await cli.run(`${next} --yes`)).toMatchObject({ exit: 0 });
  });

  test('applies to refusals from state-based commands', async () => {
    const cli = await labOf('other.yml');
    await cli.killedAt('recreate -f other.yml --yes node-1', 'before hypervisor.launch');
    const refused = await cli.run('exec node-1 -- true');
    expect(refused.answer.next).toEqual(['paddock recreate -f /work/other.yml node-1']);
  });

  test('a command that accepts a manifest repeats only the given arguments', async () => {
    const cli = await labOf('other.yml');
    cli.manifests.set('paddock.yml', manifest(2));
    expect((await cli.run('up')).answer.next).toEqual(['paddock resize node-1']);
  });
});
