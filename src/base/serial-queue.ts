/** Runs asynchronous jobs one at a time, in order. A failed job does not stop later jobs. */
export class SerialQueue {
  #last: Promise<unknown> = Promise.resolve();

  run<T>(job: () => T | Promise<T>): Promise<T> {
    const done = this.#last.then(job);
    this.#last = done.then(ignore, ignore);
    return done;
  }

  /** Resolves when the jobs that were added so far have ended. */
  async idle(): Promise<void> {
    await this.#last;
  }
}

function ignore(): void {}
