/**
 * Keeps a worker's most recently suspended executions. Without it, a loop that waits would replay
 * its whole history at each wake-up, and take quadratic time.
 */
import type { WorkflowExecution } from "./execution.ts";

/** A short history is cheap to replay, and a replay exposes code that is not deterministic. */
const STEPS_MIN = 16;
const cacheMax = { executions: 1000, bytes: 64 * 1024 * 1024 };

export class ExecutionCache {
  readonly #entries = new Map<string, { execution: WorkflowExecution; bytes: number }>();
  #bytes = 0;

  /** Removes the execution of a run, and returns it if it can continue. */
  take(id: string): WorkflowExecution | undefined {
    const entry = this.#entries.get(id);
    if (entry === undefined) return undefined;
    this.#entries.delete(id);
    this.#bytes -= entry.bytes;
    // The function has gone on meanwhile if it awaited a promise that is no step.
    const { outcome, history } = entry.execution;
    return outcome === undefined && history.unsavedCount === 0 ? entry.execution : undefined;
  }

  keep(id: string, execution: WorkflowExecution): void {
    const { steps, bytes } = execution.history;
    if (steps.size < STEPS_MIN) return;
    this.take(id);
    // The newest one stays whatever its size: it has just been in memory, and costs most to replay.
    for (const oldest of this.#entries.keys()) {
      if (this.#entries.size < cacheMax.executions && this.#bytes + bytes <= cacheMax.bytes) break;
      this.take(oldest);
    }
    this.#entries.set(id, { execution, bytes });
    this.#bytes += bytes;
  }

  clear(): void {
    this.#entries.clear();
    this.#bytes = 0;
  }
}
