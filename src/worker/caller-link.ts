// A worker's channel to its caller keeps the event loop alive, so work that has stalled would hang instead of failing.
import { rejectOnStall } from '../lab/stall.ts';

interface Handle {
  ref(): unknown;
  unref(): unknown;
}

/** Lets the channel keep the process alive only while the worker is idle or waits for an answer. */
export class CallerLink {
  readonly #channel: Handle | undefined;
  #operations = 0;
  #questions = 0;

  constructor(channel: Handle | undefined) {
    this.#channel = channel;
  }

  /** Rejects if the operation stalls. */
  async awaitOperation<T>(operation: Promise<T>): Promise<T> {
    this.#operations += 1;
    this.#update();
    try {
      return await rejectOnStall(operation);
    } finally {
      this.#operations -= 1;
      this.#update();
    }
  }

  async awaitAnswer<T>(answer: Promise<T>): Promise<T> {
    this.#questions += 1;
    this.#update();
    try {
      return await answer;
    } finally {
      this.#questions -= 1;
      this.#update();
    }
  }

  #update(): void {
    if (this.#operations === 0 || this.#questions > 0) this.#channel?.ref();
    else this.#channel?.unref();
  }
}
