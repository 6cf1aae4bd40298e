/**
 * Does the background work of runs when their timer rows are due: timeouts, expiry, and the rest of
 * a large fork, cancellation, retry, change of a limit or seek.
 */
import { isCronosError, toCronosError } from "../../../base/errors.ts";
import { readKeyText, readKeyU48 } from "../../../base/key.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { Alarm, AlarmTarget } from "../timing/alarm.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import type { ReservedRuns } from "./reserved-runs.ts";
import type { Topic } from "../topics/topic.ts";
import { deleteRun, EXPIRY_CHECK_MS_MIN, isRedriven, planExpiry } from "./end-run.ts";
import { continueFork } from "./fork-run.ts";
import { timerOfRun } from "./open-run.ts";
import type { OpenRun, RunOperation } from "./open-run.ts";
import { checkJobOutput } from "./output-streams.ts";
import { continueResuming } from "./resume-children.ts";
import { cancelChildren } from "./run-children.ts";
import { rowsUnder, TIME_KEY_BYTES, topicPartPrefix } from "./run-keys.ts";
import { isRunUnfinished } from "../run-data/run-types.ts";
import { DEPLOYMENT_TIMER_ID } from "./deployment.ts";
import { applyDeployedLimit, RUNS_PER_OPERATION } from "./key-slots.ts";
import { checkForSkippedRuns } from "./skipped-runs.ts";
import { dueTimeLimit } from "../topics/delayed-changes.ts";

const TIMERS_PER_OPERATION = 64;
const WRITE_AGAIN_MS = 1000;

export interface RunTimerDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly alarm: Alarm;
  readonly catalog: TopicCatalog;
  readonly reserved: ReservedRuns;
  warn(message: string): void;
  operate(tx: Transaction, topic: Topic, change: (op: RunOperation) => void): void;
}

interface TopicTimer extends AlarmTarget {
  at: number;
}

export class RunTimers {
  readonly #deps: RunTimerDependencies;
  readonly #timers = new Map<number, TopicTimer>();
  #lastWarning = "";

  constructor(deps: RunTimerDependencies) {
    this.#deps = deps;
  }

  load(view: ReadView, topic: Topic): void {
    const [first] = topic.jobs.hasRunRows === true ? firstTimers(view, topic, 1) : [];
    if (first !== undefined) this.wakeAt(topic.id, first.at);
  }

  wakeAt(topicId: number, at: number): void {
    let timer = this.#timers.get(topicId);
    if (timer !== undefined && timer.at <= at) return;
    timer ??= { at, wake: () => void this.#fire(topicId) };
    timer.at = at;
    this.#timers.set(topicId, timer);
    this.#deps.alarm.set(timer, at);
  }

  async #fire(topicId: number): Promise<void> {
    const { shard, clock, catalog } = this.#deps;
    // Ignore new timers until the write is durable. The rows are read again then.
    this.#timers.set(topicId, { at: -1, wake: () => {} });
    const topicHere = (): Topic | undefined => {
      const topic = catalog.byId(topicId);
      return topic?.isWhole === true ? topic : undefined;
    };
    try {
      const delayed = topicHere()?.delayedChanges?.oldest;
      if (delayed !== undefined) await delayed.ended;
      await this.#writeDue(topicHere, RUNS_PER_OPERATION);
      this.#timers.delete(topicId);
      const topic = topicHere();
      if (topic !== undefined) this.load(shard.tip, topic);
    } catch (error) {
      this.#warnOf(error, topicHere());
      this.#timers.delete(topicId);
      this.wakeAt(topicId, clock.now() + WRITE_AGAIN_MS);
    }
  }

  /** A shard that rejects writes reports that itself. Other failures would repeat unnoticed. */
  #warnOf(thrown: unknown, topic: Topic | undefined): void {
    const { kind, code, message } = toCronosError(thrown);
    if (kind === "retry" || kind === "closed" || code === "IO" || topic === undefined) return;
    const text = `Cannot process the timeouts and expiry of ${topic.name}, retrying: ${message}`;
    if (text !== this.#lastWarning) this.#deps.warn((this.#lastWarning = text));
  }

  /** Halves the page of a changed limit until it fits into one operation. */
  async #writeDue(topicHere: () => Topic | undefined, runsMax: number): Promise<void> {
    try {
      await this.#deps.shard.execute((tx) => {
        const topic = topicHere();
        if (topic === undefined) return;
        this.#runDue(tx, topic, runsMax);
        this.#deps.reserved.respect(tx, topic.ref);
      }, "due");
    } catch (error) {
      if (runsMax === 1 || !isCronosError(error, "TOO_LARGE")) throw error;
      await this.#writeDue(topicHere, Math.ceil(runsMax / 2));
    }
  }

  #runDue(tx: Transaction, topic: Topic, runsMax: number): void {
    for (const { id, at } of firstTimers(tx, topic, TIMERS_PER_OPERATION)) {
      if (at > Math.min(this.#deps.clock.now(), dueTimeLimit(topic))) return;
      this.#deps.operate(tx, topic, (op) => {
        const run = op.find(id);
        if (run?.row.copying === undefined) tx.useReserve();
        if (run !== undefined && timerOfRun(run.row) === at) return continueRun(run);
        tx.delete(op.timerKey(id, at));
        if (id === DEPLOYMENT_TIMER_ID && at === 0) applyDeployedLimit(op, runsMax);
        else if (id === DEPLOYMENT_TIMER_ID) checkForSkippedRuns(op, runsMax);
        else if (run === undefined) checkJobOutput(op, id);
      });
      // A page of a fork, a cancellation, a retry, a changed limit or a seek fills an operation.
      if (at === 0 || id === DEPLOYMENT_TIMER_ID) return;
    }
  }
}

function continueRun(run: OpenRun): void {
  const { row, op, topic, id } = run;
  if (row.copying !== undefined) continueFork(run);
  else if (row.cancelChildrenAfter !== undefined) cancelChildren(run);
  else if (row.resuming?.awaitedReplies === 0) continueResuming(run);
  else if (isRunUnfinished(row)) {
    // Use a message, which waits for a step's transaction that is prepared on this shard.
    row.deadline = undefined;
    op.send(run, { kind: "timeOut" });
  } else if (row.isKeptForParent === true && row.parent?.historyId !== undefined) {
    const { historyId } = row.parent;
    planExpiry(run, op.now);
    op.send(row.parent, { kind: "checkParent", historyId, child: { topic, id } });
  } else if (isRedriven(run)) planExpiry(run, op.now + EXPIRY_CHECK_MS_MIN);
  else deleteRun(run);
}

function firstTimers(view: ReadView, topic: Topic, limit: number): { at: number; id: string }[] {
  const prefix = topicPartPrefix(topic.id, "timer");
  return Array.from(rowsUnder(view, prefix, { limit }), ([key]) => {
    return {
      at: readKeyU48(key, prefix.length),
      id: readKeyText(key, prefix.length + TIME_KEY_BYTES).text,
    };
  });
}
