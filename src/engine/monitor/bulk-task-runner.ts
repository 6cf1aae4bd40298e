/** Stores and runs a database's bulk tasks (bulk-task.ts). Dry runs are kept only in memory. */
import { CronosError, toCronosError } from "../../base/errors.ts";
import { encodeKeyU32 } from "../../base/key.ts";
import {
  bulkTaskPrefix,
  encodeJsonRowValue,
  prefixUpperBound,
  decodeJsonRowValue,
} from "../../models/events/topics/rows.ts";
import type { Timer } from "../../ports/clock.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { cancelsEvents, isTaskFinished } from "./bulk-task.ts";
import type { BulkTaskRequest, BulkTaskRow, BulkTaskState } from "./bulk-task.ts";
import { planNextTaskStep, runCrossShardDeleteStep } from "./bulk-task-step.ts";
import type { BulkTaskStepDependencies } from "./bulk-task-step.ts";
import type { RemoteMonitorCalls } from "./topic-monitoring-reader.ts";

/** The limits on the number of tasks, which apply separately to real tasks and to dry runs. */
const OPEN_TASKS_MAX = 32;
const ENDED_TASKS_MAX = 100;
/** The retry delay while the database is not accepting writes. */
const RETRY_MS = 1000;

export interface BulkTaskRunnerDependencies extends BulkTaskStepDependencies {
  /** Runs a step on the shard that has the task's topic. See RemoteMonitorCalls. */
  readonly awayStep?: RemoteMonitorCalls["step"];
}

export class BulkTaskRunner {
  readonly #deps: BulkTaskRunnerDependencies;
  /** All tasks by id, oldest first. */
  #rows = new Map<number, BulkTaskRow>();
  /** A promise per active task, which resolves when the task ends, pauses or starts waiting. */
  readonly #working = new Map<number, Promise<void>>();
  readonly #timers = new Map<number, Timer>();
  #lastId = 0;
  #isStarted = false;

  constructor(deps: BulkTaskRunnerDependencies) {
    this.#deps = deps;
    this.rebuild(deps.shard.tip);
  }

  /** Resumes the tasks that were running. */
  start(): void {
    this.#isStarted = true;
    for (const id of this.#rows.keys()) this.#wake(id);
  }

  async close(): Promise<void> {
    this.#isStarted = false;
    for (const timer of this.#timers.values()) timer.cancel();
    await Promise.all(this.#working.values());
  }

  rebuild(view: ReadView): void {
    const stored = Array.from(
      view.range(bulkTaskPrefix, prefixUpperBound(bulkTaskPrefix)),
      ([, value]) => {
        return decodeJsonRowValue<BulkTaskRow>(value);
      },
    );
    const dryRuns = this.all.filter(({ dryRun }) => dryRun === true);
    const rows = [...stored, ...dryRuns].sort((a, b) => a.id - b.id);
    this.#rows = new Map(rows.map((row) => [row.id, row]));
    this.#lastId = Math.max(this.#lastId, rows.at(-1)?.id ?? 0);
    for (const { id } of rows) this.#wakeAt(id, 0);
  }

  get all(): readonly BulkTaskRow[] {
    return [...this.#rows.values()];
  }

  find(id: number): BulkTaskRow | undefined {
    return this.#rows.get(id);
  }

  /** Creates a task and resolves to its id once it is stored. */
  async add(
    scope: Pick<BulkTaskRow, "namespaceId" | "topicId">,
    request: BulkTaskRequest,
    user: string,
  ): Promise<number> {
    const { shard } = this.#deps;
    const alike = this.all.filter(({ dryRun }) => (dryRun === true) === (request.dryRun === true));
    if (alike.filter((task) => !isTaskFinished(task)).length >= OPEN_TASKS_MAX) {
      const text = `Task cannot start: ${OPEN_TASKS_MAX} are running or paused, stop one first`;
      throw new CronosError("OVERLOADED", text);
    }
    const id = ++this.#lastId;
    const begun = { state: "running", scanned: 0, matched: 0, sample: [] } as const;
    const row = { ...request, ...begun, id, user, createdAt: shard.now, ...scope };
    const old = alike.filter(isTaskFinished).slice(0, -ENDED_TASKS_MAX);
    await this.#save(row, (tx) => {
      for (const each of old) tx.delete(bulkTaskPrefix + encodeKeyU32(each.id));
    });
    for (const each of old) this.#rows.delete(each.id);
    this.#wake(id);
    return id;
  }

  /** Makes the topic's shards drop the notes of a finished task (task-moves.ts), with an empty step. */
  #dropMoves(task: BulkTaskRow): void {
    const empty = { ...task, limit: 0 };
    const remoteStep = this.#deps.awayStep?.(empty);
    if (remoteStep === undefined) planNextTaskStep(this.#deps, empty);
    // A shard that misses this message keeps the notes of a limited number of tasks.
    remoteStep?.catch(() => {});
  }

  /** Pauses, resumes or stops a task. A finished task is left unchanged. */
  async setState(
    id: number,
    state: Extract<BulkTaskState, "running" | "paused" | "stopped">,
  ): Promise<void> {
    await this.#deps.shard.backpressure();
    const row = this.#rows.get(id);
    if (row === undefined || isTaskFinished(row) || row.state === state) return;
    const endedAt = state === "stopped" ? this.#deps.clock.now() : undefined;
    await this.#save({ ...row, state, endedAt });
    this.#wake(id);
  }

  /** Resolves when the task ends, pauses or starts waiting, or after `ms` at the latest. */
  async waitUntilIdle(id: number, ms: number): Promise<void> {
    await awaitWithTimeout(this.#deps.clock, ms, Promise.resolve(this.#working.get(id)));
  }

  /**
   * Writes the task's row and runs `also` in one synchronous transaction. Resolves when it is
   * durable.
   */
  #save(row: BulkTaskRow, also?: (tx: Transaction) => void): Promise<void> {
    const { shard } = this.#deps;
    if (row.dryRun !== true) {
      shard.run((tx) => {
        const value = encodeJsonRowValue(row);
        also?.(tx);
        tx.put(bulkTaskPrefix + encodeKeyU32(row.id), value);
        // Use reserved disk space, because tasks are a way to free space on a full disk.
        tx.useReserve(value.length + 16);
      });
    }
    this.#rows.set(row.id, row);
    if (cancelsEvents(row) && isTaskFinished(row)) this.#dropMoves(row);
    return row.dryRun === true ? Promise.resolve() : shard.tipDurable();
  }

  #wakeAt(id: number, time: number): void {
    if (!this.#isStarted) return;
    this.#timers.get(id)?.cancel();
    this.#timers.set(
      id,
      this.#deps.clock.at(time, () => this.#wake(id)),
    );
  }

  #wake(id: number): void {
    if (this.#working.has(id)) return;
    this.#timers.get(id)?.cancel();
    this.#timers.delete(id);
    if (!this.#isRunning(id)) return;
    const work = this.#work(id).then((time) => {
      this.#working.delete(id);
      if (this.#isRunning(id)) this.#wakeAt(id, time);
    });
    this.#working.set(id, work);
  }

  #isRunning(id: number): boolean {
    return this.#isStarted && this.#rows.get(id)?.state === "running";
  }

  /** Runs steps until the task has to wait, and resolves to the time at which it continues. */
  async #work(id: number): Promise<number> {
    const { shard, clock, model } = this.#deps;
    try {
      for (;;) {
        await shard.backpressure();
        const task = this.#rows.get(id);
        if (task === undefined || !this.#isRunning(id)) return 0;
        const { action, dryRun = false, at = 0, perSecond } = task;
        const now = clock.now();
        if (action !== "move" && !dryRun && at > now) return at;
        const count = await this.#step(task);
        if (count > 0 && !dryRun && perSecond !== undefined) {
          return Math.ceil(now + (count * 1000) / perSecond);
        }
        await model.reads.pause();
      }
    } catch (thrown) {
      await this.#failed(id, toCronosError(thrown)).catch(() => {});
      return clock.now() + RETRY_MS;
    }
  }

  async #step(task: BulkTaskRow): Promise<number> {
    const deps = this.#deps;
    const all = task.topicId === undefined ? deps.allKeys?.() : undefined;
    const remoteStep =
      all === undefined ? deps.awayStep?.(task) : runCrossShardDeleteStep(deps, task, all);
    const step =
      remoteStep === undefined
        ? planNextTaskStep(deps, task)
        : { change() {}, ...(await remoteStep) };
    const { count, change } = step;
    const now = this.#rows.get(task.id);
    if (now === undefined) return count;
    // Keep the task's current state if it was paused or stopped during the step.
    const { state, endedAt } = now.state === "running" ? step.row : now;
    const row = now === task ? step.row : { ...step.row, state, endedAt };
    // A step without matches is not stored, because repeating it after a restart is harmless.
    if (count === 0 && !isTaskFinished(row)) this.#rows.set(row.id, row);
    else await this.#save(row, change);
    return count;
  }

  async #failed(id: number, error: CronosError): Promise<void> {
    const row = this.#rows.get(id);
    if (row === undefined || isTaskFinished(row) || !this.#isStarted) return;
    const isPassing = error.kind === "retry" || this.#deps.shard.cause !== undefined;
    // Retry after a temporary error, but fail the task on a quota error: a whole step may never fit
    // the quota, and the task would wait without explanation.
    if (isPassing && error.code !== "NOT_FOUND" && error.code !== "LIMIT_EXCEEDED") return;
    const endedAt = this.#deps.clock.now();
    await this.#save({ ...row, state: "failed", error: error.message, endedAt });
  }
}
