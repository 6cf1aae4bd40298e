/**
 * Runs the usual code of an operation on runs against a draft. Its rows move to the draft, and its
 * effects on the topic's counts and on memory are kept for the operation that applies the draft.
 */
import { assert } from "../../../base/assert.ts";
import { shardTimeMs } from "../../../base/ids.ts";
import { MutationArena } from "../../../log/mutation-arena.ts";
import { OperationTransaction } from "../../../shard/operation.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { WriteDraft } from "../../../shard/write-draft.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { readJsonRow } from "../results/batch-rows.ts";
import { decodeJsonRowValue, encodeJsonRowValue } from "../topics/rows.ts";
import type { Topic } from "../topics/topic.ts";
import { RunOperation } from "./open-run.ts";
import type { RunDependencies } from "./run-dependencies.ts";
import { topicPartPrefix } from "./run-keys.ts";

export interface Rehearsed<T> {
  readonly result: T;
  readonly addedRuns: Readonly<Record<string, number>> | undefined;
  /** The time of the earliest timer that the operation has set, or Infinity. */
  readonly timerAt: number;
}

export class RunRehearsal {
  readonly #deps: RunDependencies;
  readonly #draft: WriteDraft;
  readonly #tip: ReadView;
  readonly #arena = new MutationArena();
  readonly #wakeAt: RunDependencies["wakeAt"];
  #timerAt = Infinity;

  constructor(deps: RunDependencies, draft: WriteDraft, tip: ReadView) {
    const wakeAt = (_: Topic, at: number) => void (this.#timerAt = Math.min(this.#timerAt, at));
    this.#deps = { ...deps, wakeAt };
    this.#wakeAt = deps.wakeAt;
    this.#draft = draft;
    this.#tip = tip;
  }

  /**
   * Returns undefined, and writes nothing, if the operation would admit the queued runs of a key.
   * A new queued run, child or dead child also writes a checked row, that of the key or the parent.
   */
  run<T>(topic: Topic, operate: (op: RunOperation) => T): Rehearsed<T> | undefined {
    const draft = this.#draft;
    // Other runs keep changing the counts, so the operation starts from none and yields a difference.
    const countsKey = topicPartPrefix(topic.id, "counts");
    let affectsOthers = false;
    const view: ReadView = {
      get: (key) => (key === countsKey ? undefined : draft.getChecked(key)),
      range: (from, to, options) => {
        if (from.startsWith(topicPartPrefix(topic.id, "keyQueue"))) {
          affectsOthers ||= [...draft.range(from, to, { limit: 1 })].length > 0;
          return [];
        }
        // The other ranges list the run's children, which no other part of the draft writes.
        const rows = [...this.#tip.range(from, to, options)];
        for (const [key] of rows) draft.getChecked(key);
        return rows;
      },
    };
    const tx = new OperationTransaction(view, Infinity, () => unexpectedInDraft("use a stamp"));
    tx.begin(this.#arena, shardTimeMs(this.#deps.clock.now()));
    const op = new RunOperation(tx, this.#deps, topic);
    op.isRehearsal = true;
    const result = operate(op);
    if (affectsOthers) return void tx.undo();
    op.commit();
    let addedRuns: Rehearsed<T>["addedRuns"];
    tx.peek({
      put: (key, value) => {
        if (key === countsKey) addedRuns = decodeJsonRowValue(value);
        else draft.put(key, value);
      },
      delete: (key) => draft.delete(key),
      deleteRange: () => unexpectedInDraft("delete a range"),
    });
    this.#timerAt = Infinity;
    for (const hook of tx.takeAppliedHooks()) hook();
    tx.undo();
    return { result, addedRuns, timerAt: this.#timerAt };
  }

  /** Completes rehearsed operations on a topic, after the draft was applied. */
  finish(tx: Transaction, topic: Topic, all: Iterable<Rehearsed<unknown>>): void {
    const key = topicPartPrefix(topic.id, "counts");
    let counts: Record<string, number> | undefined;
    let firstTimerAt = Infinity;
    for (const { addedRuns, timerAt } of all) {
      firstTimerAt = Math.min(firstTimerAt, timerAt);
      for (const state in addedRuns) {
        counts ??= readJsonRow<Record<string, number>>(tx, key) ?? {};
        counts[state] = (counts[state] ?? 0) + (addedRuns[state] ?? 0);
      }
    }
    if (counts !== undefined) tx.put(key, encodeJsonRowValue(counts));
    if (firstTimerAt < Infinity) tx.onApplied(() => this.#wakeAt(topic, firstTimerAt));
  }
}

export function unexpectedInDraft(action: string): never {
  assert(false, `A drafted operation on a run must not ${action}`);
}
