/**
 * Sends one batch while the caller prepares the next. Only one batch is in flight, so points or
 * documents with the same identity arrive in input order.
 */
export class BackgroundBatchSender {
  #sending: Promise<void> = Promise.resolve();

  /**
   * Waits for the previous task, then starts `task` without waiting for it. Rejects if the previous
   * task failed.
   */
  async send(task: () => Promise<void>): Promise<void> {
    await this.#sending;
    this.#sending = task();
    // The next send() or end() reports the error.
    this.#sending.catch(() => {});
  }

  end(): Promise<void> {
    return this.#sending;
  }
}
