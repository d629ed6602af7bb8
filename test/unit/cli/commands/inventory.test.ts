import { describe, expect, it } from 'vitest';
import { plainNodes } from '../../engine/lab.ts';
import { cliAfter, modelCli } from '../model-cli.ts';

describe('inventory', () => {
  it('routes each node to its own SSH port and blocks a node that has not been created', async () => {
    const cli = await cliAfter(plainNodes(3), 'up meta node-1');
    const { hosts } = (await cli.run('inventory')).answer.all;
    expect(Object.keys(hosts)).toEqual(['10.10.10.10', '10.10.10.11', '10.10.10.12']);
    for (const name of ['meta', 'node-1']) {
      const { address, sshPort, uuid } = cli.state().nodes[name];
      expect(hosts[address]).toMatchObject({
        ansible_host: address,
        ansible_ssh_host: '127.0.0.1',
        ansible_port: sshPort,
        ansible_user: 'dba',
      });
      expect(hosts[address].ansible_ssh_args).toContain(`HostKeyAlias=${uuid}`);
    }
    expect(hosts['10.10.10.12'].ansible_ssh_args).toContain('ProxyCommand=false');
  });

  it('fails when there is no lab', async () => {
    expect((await modelCli().run('inventory')).answer.reason).toBe('no_deployment');
  });
});
