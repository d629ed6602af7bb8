import { beforeEach, describe, expect, it } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { destroy, purge } from '../../../../src/engine/lifecycle/destroy.ts';
import { refreshSshConfig } from '../../../../src/engine/guests/guests.ts';
import { bringUp, lab, oneNode, stateRequest, twoNodes, valueOf } from '../lab.ts';
import { modelLabHome } from '../../../fakes/model-paths.ts';

let testLab;
let fragment;
let excluded;
let followed;

beforeEach(() => {
  testLab = lab();
  fragment = '# old\n';
  excluded = [];
  followed = [];
});

function ports(changes = {}) {
  return {
    layout: testLab.ports.layout,
    store: testLab.ports.store,
    sshConfig: {
      fragment: `${modelLabHome}/keys/ssh_config`,
      current: () => Promise.resolve(ok(fragment)),
      write: (text) => {
        fragment = text;
        return Promise.resolve(ok(undefined));
      },
      include: () => Promise.resolve(ok('included')),
      updateIncludeAfterMove: (config) => {
        followed.push(config);
        return Promise.resolve(ok(undefined));
      },
      exclude: (config) => {
        excluded.push(config);
        return Promise.resolve(ok('excluded'));
      },
      ...changes,
    },
  };
}

const hostsOf = (text) => [...(text ?? '').matchAll(/^Host (.*)$/gm)].map((match) => match[1]);

describe('refreshSshConfig', () => {
  it('lists the existing nodes without aliases and addresses', async () => {
    await bringUp(testLab, twoNodes.replace('nodename: node-1,', 'nodename: node-1, vm_alias: [pg.lab],'));
    expect(await refreshSshConfig(ports(), { command: 'up', config: '/c' })).toEqual([]);
    expect(hostsOf(fragment)).toEqual(['meta.paddock', 'node-1.paddock']);
    valueOf(await destroy(testLab.ports, stateRequest({ scope: ['node-1'] })));
    await refreshSshConfig(ports(), { command: 'destroy', config: '/c' });
    expect(hostsOf(fragment)).toEqual(['meta.paddock']);
    expect([excluded, followed]).toEqual([[], ['/c', '/c']]);
  });

  it('writes nothing if the configuration is not installed', async () => {
    await bringUp(testLab, oneNode);
    fragment = null;
    await refreshSshConfig(ports(), { command: 'up', config: '/c' });
    expect(fragment).toBeNull();
  });

  it('removes the lab only after a completed purge', async () => {
    await refreshSshConfig(ports(), { command: 'up', config: '/c' });
    expect(excluded).toEqual([]);
    await bringUp(testLab, oneNode);
    valueOf(await purge(testLab.ports, stateRequest()));
    await refreshSshConfig(ports(), { command: 'purge', config: '/c' });
    expect(excluded).toEqual(['/c']);
  });

  it('propagates failures', async () => {
    await bringUp(testLab, oneNode);
    const fault = failure('file_error', { path: '/f', doing: 'write it', code: 'EIO' });
    const write = () => Promise.resolve(fail(fault));
    expect(await refreshSshConfig(ports({ write }), { command: 'up', config: '/c' })).toEqual([fault]);
  });
});
