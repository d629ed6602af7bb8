// The interface to the user's templates, which are kept in the image cache.
import type { Template, TemplateRecord } from '../core/copy/templates.ts';
import type { Result } from '../core/errors/result.ts';

/** A template is immutable, and is either complete or absent. A lab that was made from it does not need it. */
export interface TemplateStore {
  /** Fails with `template_directory_unsafe` if another user could read or replace the templates. */
  list(): Promise<Result<readonly Template[]>>;
  /** Returns the path for a new template's files. If this process dies, a later save or `image prune` deletes them. */
  stage(): Promise<Result<string>>;
  /** Turns a staged directory into the template `id`, which replaces any template with that ID. */
  publish(directory: string, id: string, contents: Omit<TemplateRecord, 'schema' | 'files'>): Promise<Result<void>>;
  /** Protects a template from the next evictions. A failure is ignored. */
  markUsed(directory: string): Promise<void>;
  /** The size up to which checkpoints are kept. Fails if the user's setting is invalid. */
  budgetBytes(): Result<number>;
  /** Deletes a template or a staged directory, if it exists. */
  remove(directory: string): Promise<Result<void>>;
  /** A digest that makes guessing a password slow. */
  readonly digestSecret: (secret: string, salt: string) => string;
}
