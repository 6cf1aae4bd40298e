/**
 * Tracks a session's long-running operations, so that killOp can end them without closing the
 * connection.
 */
import { mqlError } from "../../mql/mql-error.ts";

/** The instance that owns newly started operations while claiming() runs. */
const currentOwner: { by: InterruptibleOperationTracker | undefined } = { by: undefined };

export class InterruptibleOperationTracker {
  readonly #running = new Set<{ isInterrupted: boolean; readonly pass?: () => void }>();

  get hasOperations(): boolean {
    return this.#running.size > 0;
  }

  /** Makes every running operation fail with Interrupted at its next check. */
  interrupt(): void {
    for (const operation of this.#running) {
      operation.isInterrupted = true;
      operation.pass?.();
    }
  }

  /** Tracks an operation that runs in another process. `pass` forwards an interrupt to it. */
  trackRemote<T>(result: Promise<T>, pass: () => void): Promise<T> {
    const operation = { isInterrupted: false, pass };
    const running = (currentOwner.by ?? this).#running;
    const end = (): void => void running.delete(operation);
    running.add(operation);
    result.then(end, end);
    return result;
  }

  /**
   * Takes ownership of the operations that `run` starts, since a session may read another's cursor.
   */
  claiming<T>(run: () => T): T {
    const outer = currentOwner.by;
    currentOwner.by = this;
    try {
      return run();
    } finally {
      currentOwner.by = outer;
    }
  }

  /**
   * Runs an interruptible operation, which must call `check` each time it has yielded to the event
   * loop.
   */
  async during<T>(run: (check: () => void) => Promise<T>): Promise<T> {
    const operation = { isInterrupted: false };
    const running = (currentOwner.by ?? this).#running;
    running.add(operation);
    try {
      return await run(() => {
        if (operation.isInterrupted) throw mqlError("Interrupted", "operation was interrupted");
      });
    } finally {
      running.delete(operation);
    }
  }
}
