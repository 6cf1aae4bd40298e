/** The long operations of a session, which killOp can end without closing the connection. */
import { mqlError } from "../../mql/mql-error.ts";

/** Set during claiming(). */
const claim: { by: Interruptions | undefined } = { by: undefined };

export class Interruptions {
  readonly #running = new Set<{ isInterrupted: boolean }>();

  get hasOperations(): boolean {
    return this.#running.size > 0;
  }

  /** Each operation ends with Interrupted at its next check. */
  interrupt(): void {
    for (const operation of this.#running) operation.isInterrupted = true;
  }

  /** Operations that `run` begins belong here: a cursor may be read by another session. */
  claiming<T>(run: () => T): T {
    claim.by = this;
    try {
      return run();
    } finally {
      claim.by = undefined;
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
