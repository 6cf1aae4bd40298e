/**
 * Runs work that must eventually be done, such as finishing a prepared transaction. The work must
 * be safe to repeat. What happens after a failure depends on the error:
 *
 *   not run, moved, unknown, a conflict   It is retried. These are normal while processes restart.
 *   a bug, corrupt data                   It is reported as a fault, and suspended.
 *   any other, such as a full disk        It is logged, and retried, since an operator can fix it.
 *
 * Errors of the last two kinds are shown in the shard's status until the work succeeds. Suspended
 * work is tried once more when a link comes up, because the error may have come from a process that
 * has been restarted or upgraded since.
 */
import { toCronosError } from "../../base/errors.ts";
import { outcomeOfFailedCall } from "../../base/outcome.ts";
import type { ShardLinkManager } from "../../cluster/shard-link-manager.ts";
import { WarningThrottle } from "../../engine/common/warning-throttle.ts";
import type { Clock } from "../../ports/clock.ts";
import { sleep } from "../../ports/sleep.ts";

const RETRY_MS = 250;

export interface RetryingTaskRunnerDependencies {
  readonly clock: Clock;
  readonly links: Pick<ShardLinkManager, "isClosed" | "onUp">;
  readonly warn: (message: string) => void;
  readonly onFault: (fault: unknown) => void;
}

export class RetryingTaskRunner {
  readonly #deps: RetryingTaskRunnerDependencies;
  readonly #warnings: WarningThrottle;
  /** The last error of each task that is failing. */
  readonly #problems = new Map<symbol, string>();
  readonly #suspended: (() => void)[] = [];

  constructor(deps: RetryingTaskRunnerDependencies) {
    this.#deps = deps;
    this.#warnings = new WarningThrottle(deps);
    deps.links.onUp(() => this.resume());
  }

  /** One message for each distinct failure that has not been resolved. */
  get problems(): readonly string[] {
    return [...new Set(this.#problems.values())];
  }

  /**
   * Resolves when `work` has succeeded or the shard is closed, and never rejects. `name` is a
   * constant that begins the messages, such as "Moving slots".
   */
  async retryUntilDone(name: string, work: () => Promise<unknown>): Promise<void> {
    const task = Symbol(name);
    while (!this.#deps.links.isClosed) {
      try {
        await work();
        break;
      } catch (error) {
        if (!this.#deps.links.isClosed) await this.#afterFailure(task, name, error);
      }
    }
    this.#problems.delete(task);
  }

  /**
   * Wakes the tasks that were suspended after an internal error or corruption. They retry, or exit
   * if the shard is closed.
   */
  resume(): void {
    for (const resume of this.#suspended.splice(0)) resume();
  }

  #afterFailure(task: symbol, name: string, error: unknown): Promise<void> {
    const { clock, warn, onFault } = this.#deps;
    const { code, message } = toCronosError(error);
    if (code === "INTERNAL" || code === "CORRUPTION") {
      const problem = `${name} is suspended until a process restarts: ${message}`;
      this.#problems.set(task, problem);
      warn(problem);
      onFault(error);
      return new Promise((resolve) => this.#suspended.push(resolve));
    }
    if (outcomeOfFailedCall(error) !== "done" || code === "CONFLICT") this.#problems.delete(task);
    else {
      const problem = `${name} has failed and is retried: ${message}`;
      this.#problems.set(task, problem);
      this.#warnings.warn(name, problem);
    }
    return sleep(clock, RETRY_MS);
  }
}
