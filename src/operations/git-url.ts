// The meaning of a Git URL that starts with `paddock::`.
import { type Failure, ok, type Result, usageError } from '../core/errors/result.ts';

export interface GitUrl extends Pick<GitRequest, 'node' | 'path'> {
  /** Null selects the lab of the working directory. */
  readonly lab: string | null;
  readonly includesWork: boolean;
}

/** The service that Git asks for. */
export type GitService = 'upload-pack' | 'receive-pack' | 'other';

/** Reads `[NODE.]LAB[+work][:PATH]`. Returns null for any other text. */
export function parseGitUrl(address: string): GitUrl | null {
  const [match, node = null, lab = '', work, path = '.'] =
    /^(?:([\w-]+)\.)?([\w-]*)(\+work)?(?::(.+))?$/u.exec(address) ?? [];
  return match === undefined ? null : { node, lab: lab || null, includesWork: work !== undefined, path };
}

export function gitRequest({ node, path, includesWork }: GitUrl, service: GitService): Result<GitRequest> {
  if (service === 'upload-pack') return ok({ node, path, service: includesWork ? 'work' : service });
  if (service === 'receive-pack' && !includesWork) return ok({ node, path, service });
  return usageError('paddock:: serves fetch and push, and +work only fetch');
}

/** Git has no `--lab`, so the advice for a directory without a lab is to name one in the URL. */
export function explainMissingLab({ lab }: GitUrl, failures: readonly Failure[]): readonly Failure[] {
  const hasNoLab = lab === null && ['lab_not_selected', 'no_deployment'].includes(failures[0]?.reason ?? '');
  return hasNoLab ? usageError('this directory has no lab. Name one, as in paddock::LAB').failures : failures;
}

export interface GitRequest {
  /** Null selects the control node. */
  readonly node: string | null;
  /** A repository in the guest. A relative path starts at the node's first checkout. */
  readonly path: string;
  /** `work` is `upload-pack` with the stashes and the uncommitted changes. */
  readonly service: 'upload-pack' | 'receive-pack' | 'work';
}
