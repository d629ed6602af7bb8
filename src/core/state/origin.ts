// What a copied node inherits from the node that it was copied from. Its guest keeps the source's instance ID and MAC
// addresses, so the UUID of its VM is a separate value. Frozen files are hard links, so no lab counts their users.
import * as z from 'zod';
import type { Uuid } from '../base/primitives.ts';
import { flag, type Infer, matching, nonNegativeInt, recordOf, uuid } from '../base/schema.ts';
import { frozenFileSchema } from './frozen-files.ts';
import { savedMemorySchema } from './saved-vm.ts';

/** Guest scripts quote these keys without escaping. */
const publicKey = matching(/^ssh-ed25519 [\w+/=.-]+$/u, 'an Ed25519 public key');

export const inheritanceSchema = z.strictObject({
  /** The guest keeps this ID, so that cloud-init does not repeat its first boot. */
  instanceId: uuid,
  firmwareVars: frozenFileSchema('firmwareVars').nullable(),
  userData: frozenFileSchema('userData').nullable(),
  /**
   * Null if the copy boots, in which case a hook in its seed installs its own keys. Otherwise its guest uses the keys of
   * the source until its first setup, and Paddock accepts both sets.
   */
  memory: z
    .strictObject({
      file: frozenFileSchema('memory'),
      saved: savedMemorySchema,
      loginKey: frozenFileSchema('loginKey'),
      hostKey: publicKey,
    })
    .nullable(),
  /** The public login keys of earlier labs, which the guest may still accept. */
  revokedKeys: z.array(publicKey),
  /** The uid that the login user was given. Null if the guest chose it. */
  loginUid: nonNegativeInt.nullable(),
});

/** The files are in `bases/` for as long as the node needs them. */
export type Origin = Infer<typeof originSchema>;
export const originSchema = inheritanceSchema.extend({
  rootLayer: frozenFileSchema('layer'),
  /** By DiskSpec.id. Detaching a disk removes its entry. */
  dataLayers: recordOf(/^[a-z][a-z0-9-]*$/u, frozenFileSchema('layer')),
  /** The copy began with `vm_protect`. It has no saved manifest from which a rebuilt state could learn that. */
  wasProtected: flag.exactOptional(),
});

/** The ID that the guest reports. It differs from the VM's UUID only in a copy. */
export function instanceIdOf(node: { readonly uuid: Uuid; readonly origin?: Origin }): Uuid {
  return node.origin?.instanceId ?? node.uuid;
}
