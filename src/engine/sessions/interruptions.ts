/** The long operations of a session, which killOp can end without closing the connection. */
import { mqlError } from "../../mql/mql-error.ts";

/** Set during claiming(). */
const claim: { by: Interruptions | undefined } = { by: undefined };

export class Interruptions {
  readonly #running = new Set<{ isInterrupted: boolean; readonly pass?: () => void }>();

  get hasOperations(): boolean {
    return this.#running.size > 0;
  }

  /** Each operation ends with Interrupted at its next check. */
  interrupt(): void {
    for (const operation of this.#running) {
      operation.isInterrupted = true;
      operation.pass?.();
    }
  }

  /** For an operation that runs in another process: `pass` interrupts it there. */
  elsewhere<T>(result: Promise<T>, pass: () => void): Promise<T> {
    const operation = { isInterrupted: false, pass };
    const running = (claim.by ?? this).#running;
    const end = (): void => void running.delete(operation);
    running.add(operation);
    result.then(end, end);
    return result;
  }

  /** Operations that `run` begins belong here: a cursor may be read by another session. */
  claiming<T>(run: () => T): T {
    const outer = claim.by;
    claim.by = this;
    try {
      return run();
    } finally {
      claim.by = outer;
    }
  }

  /** Runs an operation, which calls `check` after each pause. */
  async during<T>(run: (check: () => void) => Promise<T>): Promise<T> {
    const operation = { isInterrupted: false };
    const running = (claim.by ?? this).#running;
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
