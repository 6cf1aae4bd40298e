/** Runs each job when the earlier jobs have succeeded or failed. */
export class InOrder {
  #last: Promise<unknown> = Promise.resolve();

  run<T>(job: () => T | Promise<T>): Promise<T> {
    const done = this.#last.then(job);
    this.#last = done.catch(() => {});
    return done;
  }

  /** Resolves when the jobs that were added so far have ended. */
  async idle(): Promise<void> {
    await this.#last;
  }
}
