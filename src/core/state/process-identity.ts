// The stored identity of a process.
import * as z from 'zod';
import { type Infer, positiveInt, text } from '../base/schema.ts';

/** Identifies a process even if its pid is reused. Unknown values are null and never count as a match. */
export type ProcessIdentity = Infer<typeof processIdentitySchema>;
export const processIdentitySchema = z.strictObject({
  /** `/etc/machine-id`, or the hardware UUID of a Mac. */
  machineId: text.nullable(),
  /** The random UUID that the kernel generates at boot. */
  bootId: text.nullable(),
  /** For example `pid:[4026531836]`. Always `pid:[0]` on macOS. */
  pidNamespace: text.nullable(),
  /** Zero and negative numbers would address process groups. */
  pid: positiveInt,
  /** Clock ticks after boot on Linux, and seconds since the epoch on macOS. */
  startTime: text.nullable(),
  /** The program's path. On macOS, the first word of its command line. */
  executable: text.nullable(),
  /** SHA-256 of the arguments joined by NUL. Null unless the process is a Paddock VM. */
  argvSha256: text.nullable(),
});
