// What this machine remembers about a remote lab.
import * as z from 'zod';
import type { Uuid } from '../base/primitives.ts';
import { uuid } from '../base/schema.ts';
import { isLabName } from '../state/paths.ts';
import { parseServer } from './server.ts';

/** The file in the local lab directory. While it exists, no command creates or changes a local lab there. */
export const remoteRecordName = 'remote.json';

/** The directory of remote labs in the user's home on a server. The server's own projects never select them. */
export const remoteLabsDirectory = '.paddock-remote';

export type RemoteRecord = Readonly<z.infer<typeof remoteRecordSchema>>;
export const remoteRecordSchema = z.object({
  server: z.string().refine((server) => parseServer(server, '').ok),
  /** The name of the lab on the server. */
  name: z.string().refine(isLabName),
  /** Set before the first change on the server, and cleared only when the server has shown that the lab is gone. */
  inUse: z.boolean(),
  /** The ID in the lab's state. Absent until this machine has seen it. */
  labId: uuid.exactOptional(),
});

/** The record of a lab that exists on the server, or is about to. */
export function usedRecord({ server, name }: RemoteRecord, labId: Uuid | null): RemoteRecord {
  return { server, name, inUse: true, ...(labId !== null && { labId }) };
}

/** True if the server has another lab under the recorded name. */
export function isReplaced({ labId }: RemoteRecord, idOnServer: Uuid | null): boolean {
  return labId !== undefined && idOnServer !== null && idOnServer !== labId;
}
