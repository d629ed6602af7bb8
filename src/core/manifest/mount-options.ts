// Reads the mount options of a data disk. Only known names pass, because an option can also skip the journal, mount
// another device or change the boot. The guest's kernel checks the values.
import * as z from 'zod';
import { nearestName } from '../base/text.ts';
import type { DiskSpec } from '../spec/spec.ts';
import { text } from './value-readers.ts';
import type { ValueType } from './value-type.ts';

/** Accepts a list, or commas as in fstab. The order is kept, because a later option overrides an earlier one. */
export function mountOptions(fs: DiskSpec['fs']): ValueType<readonly string[]> {
  const item = text.withSchema(z.string).refine((written, input) => {
    const options = written.split(/[\s,]+/u).filter((option) => option !== '' && !impliedOptions.includes(option));
    for (const option of options) {
      const rule = findBrokenRule(option, fs);
      if (rule !== null) return input.reject('bad_mount_option', { rule });
    }
    return options;
  });
  return item
    .list({ example: '[noatime, nodev]' })
    .refine((items) => items.flat().filter((option, index, all) => all.lastIndexOf(option) === index));
}

const impliedOptions = ['defaults', 'auto', 'nofail', 'nouser'];

/** A name that ends in `=` takes a value. */
const commonNames = `ro rw exec noexec suid nosuid dev nodev sync async dirsync atime noatime diratime nodiratime
  relatime norelatime strictatime lazytime nolazytime nosymfollow context= fscontext= defcontext= rootcontext=
  discard nodiscard grpid nogrpid bsdgroups sysvgroups quota noquota usrquota grpquota prjquota`;

const ext4Names = `${commonNames} acl noacl user_xattr nouser_xattr barrier barrier= nobarrier commit= data= data_err=
  errors= delalloc nodelalloc auto_da_alloc noauto_da_alloc block_validity noblock_validity dioread_lock dioread_nolock
  init_itable init_itable= noinit_itable inode_readahead_blks= journal_checksum nojournal_checksum journal_async_commit
  journal_ioprio= max_batch_time= min_batch_time= max_dir_size_kb= nombcache resuid= resgid= stripe= bsddf minixdf
  jqfmt= usrjquota= grpjquota=`.split(/\s+/u);

const xfsNames = `${commonNames} allocsize= attr2 filestreams inode32 inode64 largeio nolargeio logbufs= logbsize=
  noalign sunit= swidth= swalloc wsync uquota gquota pquota qnoenforce uqnoenforce gqnoenforce pqnoenforce`.split(
  /\s+/u,
);

const knownNames = { ext4: ext4Names, xfs: xfsNames, auto: [...ext4Names, ...xfsNames] };

function findBrokenRule(option: string, fs: DiskSpec['fs']): string | null {
  if (fs === 'none') return 'a disk with fs: none is not mounted, so it has no options';
  const [, name, value] = /^([\w.-]{1,64})(?:=([\w.:-]{1,128}))?$/u.exec(option) ?? [];
  if (name === undefined) return 'expected NAME or NAME=VALUE of letters, digits and "_.:-", for example commit=30';
  if (option === 'errors=panic') return 'errors=panic would let a damaged disk end the boot. Use errors=remount-ro';
  const known = knownNames[fs];
  const key = value === undefined ? name : `${name}=`;
  if (known.includes(key)) return null;
  if (known.includes(name)) return `${name} takes no value`;
  if (known.includes(`${name}=`)) return `${name} needs a value, as in ${name}=VALUE`;
  if (knownNames.auto.includes(key)) return `${fs} has no mount option ${name}. Remove it`;
  const nearest = nearestName(key, known);
  return `${name} is not a supported mount option. ${nearest === null ? 'Remove it' : `Did you mean ${nearest}?`}`;
}
