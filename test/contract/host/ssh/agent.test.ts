// Chooses the agent with the real ssh, and checks real agents.
import { execFileSync, spawn } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { checkAgent, findAgent } from '../../../../src/lab/agent.ts';
import { withAgentOption } from '../../../../src/lab/user-session.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

function callerWith(config, env = { SSH_AUTH_SOCK: '/default', OTHER: '/other' }) {
  const home = temporaryDirectory('paddock-agent-');
  mkdirSync(join(home, '.ssh'));
  writeFileSync(join(home, '.ssh/included'), 'IdentityAgent /included\n');
  if (config !== null) writeFileSync(join(home, '.ssh/config'), `${config}\n`);
  return { env: { PATH: process.env['PATH'], HOME: home, ...env }, cwd: home, signal: new AbortController().signal };
}

test.each([
  [null, '/default'],
  ['IdentityAgent SSH_AUTH_SOCK', '/default'],
  ['Host other\n  IdentityAgent /named', '/default'],
  ['Host dev\n  identityagent=/named', '/named'],
  ['Host *\n  IdentityAgent "~/Group Containers/agent.sock"', 'HOME/Group Containers/agent.sock'],
  ['IdentityAgent %d/%u-%n-%%', `HOME/${userInfo().username}-dev-%`],
  ['IdentityAgent $OTHER', '/other'],
  ['IdentityAgent ${OTHER}/agent', '/other/agent'],
  ['IdentityAgent relative', 'HOME/relative'],
  ['Include included', '/included'],
  ['IdentityAgent $UNSET', undefined],
  ['IdentityAgent none', undefined],
])('the configuration %j selects %s', async (config, socket) => {
  const caller = callerWith(config);
  expect((await findAgent('dev', caller)).agent?.socket).toBe(socket?.replace('HOME', caller.env.HOME));
});

test('an invalid configuration falls back to SSH_AUTH_SOCK, and is reported', async () => {
  const choice = await findAgent('dev', callerWith('IdentityAgent /named\nNoSuchOption yes'));
  expect(choice).toMatchObject({ agent: { socket: '/default' }, problem: expect.stringContaining('ssh -G') });
});

test.each([
  ['# IdentityAgent /named', false],
  ['IdentityAgent /named', true],
])('with %j, ssh evaluates the configuration: %s', async (line, isEvaluated) => {
  const caller = callerWith(`${line}\nMatch exec "touch $HOME/ran"`);
  await findAgent('dev', caller);
  expect(existsSync(join(caller.env.HOME, 'ran'))).toBe(isEvaluated);
});

test('an agent is reported until it listens and has a key', async () => {
  const caller = callerWith('IdentityAgent ~/agent');
  const [socket, key] = ['agent', 'key'].map((name) => join(caller.env.HOME, name));
  const notes = async () => checkAgent(await findAgent('dev', caller), '-A');
  expect(await notes()).toEqual([expect.stringContaining('none listens')]);
  const agent = spawn('ssh-agent', ['-D', '-a', socket]);
  onTestFinished(() => void agent.kill());
  await expect.poll(notes, { timeout: 30_000 }).toEqual([expect.stringContaining('has no key')]);
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', key]);
  execFileSync('ssh-add', ['-q', key], { env: { ...caller.env, SSH_AUTH_SOCK: socket } });
  expect(await notes()).toEqual([]);
});

test.each([
  ['IdentityAgent ~/agent', true],
  ['IdentityAgent none', false],
])('with %j, ssh -A forwards an agent: %s', async (config, forwardAgent) => {
  const request = { forwarding: { forwardAgent: true }, argv: ['true'] };
  const session = await withAgentOption({ name: 'dev' }, request, callerWith(config), { emit: () => undefined });
  expect([session.forwarding.forwardAgent, session.guest.agent !== undefined]).toEqual([forwardAgent, forwardAgent]);
});
