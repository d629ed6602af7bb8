import { describe, expect, it } from 'vitest';
import { clockOffsetSeconds, parseMarker, parseSetupResult } from '../../../../src/core/guest/results.ts';
import {
  isSetupComplete,
  hasEditedFiles,
  renderSetupInput,
  unfinishedStages,
} from '../../../../src/core/guest/setup.ts';
import { filesChecksumCommand, parseGuestCheck } from '../../../../src/core/guest/check.ts';
import { guestStages } from '../../../../src/core/state/model.ts';
import { testUuid } from '../../../fakes/model-document.ts';

const lines = {
  hostname: ['hostname meta'],
  names: ['host 10.10.10.10 meta'],
  control: ['private key', 'peer node-1,10.10.10.11 ssh-ed25519 AAAA', 'self meta ssh-ed25519 BBBB'],
  shares: ['share paddock-share-0 ro /a b'],
  disks: ['disk data auto /data', 'disk pg xfs /pg'],
};
const desired = {
  uuid: testUuid(1),
  specHash: 'a'.repeat(64),
  stages: Object.fromEntries(guestStages.map((stage) => [stage, { digest: `d-${stage}`, lines: lines[stage] ?? [] }])),
};

const whole = [
  'paddock-marker 1',
  `uuid ${testUuid(1)}`,
  `spec-hash ${'a'.repeat(64)}`,
  ...guestStages.map((stage) => `stage ${stage} d-${stage} ok`),
  'files 11 22',
  'end',
];
const seen = {
  marker: parseMarker(whole),
  mounts: { '/': '/dev/vda2', '/data': 'disk data', '/pg': '/dev/disk/by-id/virtio-pg', '/a\\040b': 'paddock-share-0' },
  files: '11 22',
  clockAheadSeconds: 0,
};

describe('guest setup marker', () => {
  it('confirms every stage', () => {
    expect(unfinishedStages(desired, seen)).toEqual([]);
    expect(isSetupComplete(desired, seen)).toBe(true);
  });

  it.each([
    ['is truncated', whole.slice(0, -1)],
    ['has another format', ['paddock-marker 2', ...whole.slice(1)]],
    ['belongs to another guest', whole.map((line) => line.replace(testUuid(1), testUuid(2)))],
    ['is not there', []],
  ])('confirms nothing when it %s', (_what, marker) => {
    expect(unfinishedStages(desired, { ...seen, marker: parseMarker(marker) })).toEqual(guestStages);
  });

  it.each([
    ['limited', (line) => line.replace('d-control ok', 'd-control limited'), ['control']],
    ['of another digest', (line) => line.replace('d-names', 'd-other'), ['names']],
    ['not named', (line) => line.replace('stage disks', 'stage else'), ['disks']],
  ])('does not confirm a stage that is %s', (_what, edit, unfinished) => {
    expect(unfinishedStages(desired, { ...seen, marker: parseMarker(whole.map(edit)) })).toEqual(unfinished);
  });

  it('is insufficient if a disk is unmounted, managed files changed or the clock is wrong', () => {
    const { '/pg': _, ...fewer } = seen.mounts;
    const others = ['tmpfs', '/dev/vda2', '/dev/loop0', 'disk pg'].map((what) => ({ ...seen.mounts, '/data': what }));
    for (const mounts of [fewer, ...others]) expect(unfinishedStages(desired, { ...seen, mounts })).toEqual(['disks']);
    const hidden = { ...seen.mounts, '/a\\040b': 'tmpfs' };
    expect(unfinishedStages(desired, { ...seen, mounts: hidden })).toEqual(['shares']);
    const { '/a\\040b': share, ...rest } = seen.mounts;
    expect(unfinishedStages(desired, { ...seen, mounts: { ...rest, '/real/b': share } })).toEqual([]);
    expect(unfinishedStages(desired, { ...seen, mounts: rest })).toEqual(['shares']);
    for (const files of ['11 23', '']) {
      const written = ['names', 'control', 'disks', 'shares'];
      expect(unfinishedStages(desired, { ...seen, files }).toSorted()).toEqual(written.toSorted());
      expect(hasEditedFiles(desired, { ...seen, files })).toBe(true);
    }
    expect(unfinishedStages(desired, { ...seen, hasRepeatedDiskId: true })).toEqual(['disks']);
    expect(unfinishedStages(desired, { ...seen, clockAheadSeconds: -4 })).toEqual(['time']);
    expect(unfinishedStages(desired, { ...seen, clockAheadSeconds: 3 })).toEqual([]);
  });

  it.each([
    ['has no checksum', whole.filter((line) => !line.startsWith('files '))],
    ['belongs to an earlier lab', whole.map((line) => line.replace('d-names', 'd-other'))],
  ])('does not report modified files when it %s', (_what, marker) => {
    expect(hasEditedFiles(desired, { ...seen, files: '33 44', marker: parseMarker(marker) })).toBe(false);
  });

  it('only needs rewriting if just its hash is outdated', () => {
    const marker = parseMarker(whole.map((line) => line.replace('aaaa', 'bbbb')));
    expect(unfinishedStages(desired, { ...seen, marker })).toEqual([]);
    expect(isSetupComplete(desired, { ...seen, marker })).toBe(false);
  });
});

describe('setup input', () => {
  it('keeps completed stages and supplies data for the rest', () => {
    const text = renderSetupInput(
      desired,
      { run: ['time', 'control', 'disks'], keep: ['hostname'] },
      {
        user: 'dba',
        clockAheadSeconds: -61,
        controlKey: { privateBase64: 'c2VjcmV0', publicKey: 'ssh-ed25519 PUB' },
        blankDisks: ['/pg'],
      },
    );
    expect(text.split('\n')).toEqual([
      ...[
        'paddock-set-up 1',
        `uuid ${testUuid(1)}`,
        `spec-hash ${'a'.repeat(64)}`,
        'user dba',
        `sum ${filesChecksumCommand}`,
        'keep hostname d-hostname',
      ],
      ...['stage time d-time', 'step 61'],
      ...['stage control d-control', 'private c2VjcmV0', 'peer node-1,10.10.10.11 ssh-ed25519 AAAA'],
      'self ssh-ed25519 PUB meta ssh-ed25519 BBBB',
      ...['stage disks d-disks', 'disk data auto unproven /data', 'disk pg xfs blank /pg', ''],
    ]);
  });
});

describe('setup output', () => {
  it('is parsed by line, treating unlisted stages as unfinished', () => {
    const said =
      'warning disks /data: no  disk\nmounted pg\nusable /my  data\nrepair time moved\nnoise\ndone time ok d\ndone disks limited d\ndone odd ok d\n';
    expect(parseSetupResult(said)).toEqual({
      stages: { time: 'ok', disks: 'limited' },
      warnings: [{ stage: 'disks', text: '/data: no  disk' }],
      repairs: [{ stage: 'time', text: 'moved' }],
      damaged: [],
      mounted: ['pg'],
      usable: ['/my  data'],
    });
  });
});

describe('guest probe output', () => {
  it('is parsed into fields', () => {
    const check = parseGuestCheck(
      `${testUuid(1)}\npaddock-files 11 22\npaddock-disk data /sys/block/vdc/serial\n/dev/vda2 / ext4 rw 0 0\npaddock-place /run/x /var/run/x\npaddock-place /data /data\n/dev/vdc /data ext4 rw 0 0\n/dev/vdd /run/x ext4 rw 0 0\n${whole.join('\n')}\n1700000000\n`,
    );
    expect(check).toEqual({
      instanceId: testUuid(1),
      mounts: { '/': '/dev/vda2', '/data': 'disk data', '/run/x': '/dev/vdd', '/var/run/x': '/dev/vdd' },
      files: '11 22',
      marker: parseMarker(whole),
      guestSeconds: 1_700_000_000,
    });
  });

  it('lists the interfaces that have plain names', () => {
    const names = ['enp0s4', 'private0', '{{x}}'];
    const report = names.map((name, index) => `paddock-interface 52:54:00:00:00:0${index} ${name}\n`).join('');
    const { interfaces, mounts } = parseGuestCheck(`${testUuid(1)}\n${report}1700000000\n`);
    expect(interfaces).toEqual({ '52:54:00:00:00:00': 'enp0s4', '52:54:00:00:00:01': 'private0' });
    expect(mounts).toEqual({});
  });

  it('may contain only the id', () => {
    expect(parseGuestCheck(`${testUuid(1)}\n`)).toEqual({
      instanceId: testUuid(1),
      mounts: {},
      files: null,
      marker: null,
      guestSeconds: null,
    });
  });
});

describe('a clock that was read between 100 and 104', () => {
  const between = { sentMs: 100_000, receivedMs: 104_000 };
  it.each([
    [99, 0],
    [105, 0],
    [98, -6],
    [44, -60],
    [164, 60],
    [null, 0],
  ])('as %s is %s ahead', (guestSeconds, ahead) => {
    expect(clockOffsetSeconds(guestSeconds, between)).toBe(ahead);
  });
});
