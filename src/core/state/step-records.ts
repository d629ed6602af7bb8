// The stored record of the provisioning steps of one node instance.
import * as z from 'zod';
import { flag, type Infer, instant, text, uuid } from '../base/schema.ts';
import { processIdentitySchema } from './process-identity.ts';

export type StepResult = Infer<typeof stepResultSchema>;
const stepResultSchema = z.lazy(() =>
  z.strictObject({
    step: text,
    /** What ran. */
    digest: text,
    status: z.enum(['done', 'failed', 'unknown']),
    at: instant,
    /** The step's digest in the last applied manifest, if that differs. Null if the manifest no longer had the step. */
    latestDigest: text.nullable().exactOptional(),
  }),
);

/** One run of a step. It is committed before the step starts. The nodes of a playbook share one attempt. */
export type StepAttempt = Infer<typeof stepAttemptSchema>;
const stepAttemptSchema = z.lazy(() =>
  z.strictObject({
    /** Names the evidence in the guest. */
    id: uuid,
    step: text,
    digest: text,
    /** The instance that runs the step and holds the evidence. Null for the host. */
    runsIn: uuid.nullable(),
    /** `due`: the step has succeeded, and only the reboot remains. */
    reboot: z.enum(['no', 'after', 'due']),
    /** The command that waits for the outcome. Other commands leave the attempt alone while it lives. */
    owner: processIdentitySchema,
  }),
);

export type NodeProvisioning = Infer<typeof nodeProvisioningSchema>;
export const nodeProvisioningSchema = z.lazy(() =>
  z.strictObject({
    results: z.array(stepResultSchema),
    attempt: stepAttemptSchema.exactOptional(),
    /** The state was rebuilt, so a step without a result may have run. */
    isIncomplete: flag.exactOptional(),
    /** A step with `run_on: control` has sent the manifest's directory here. Paddock 0.3 omits this. */
    hasProject: flag.exactOptional(),
    /** The handlers that failed runs of Ansible notified and did not run. Never empty. */
    lostHandlers: z.array(text).exactOptional(),
  }),
);
