/**
 * Consecutive calls of a transaction that each cancel one run, or one event, of the same topic. The
 * commit applies them as one change, which can be drafted, or else one by one.
 */
import { isCronosError } from "../../base/errors.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import { forEachInSteps } from "../../base/steps.ts";
import { SELECTED_IDS_MAX } from "../../models/events/changes/select.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import { RunCancellation } from "../../models/events/runs/run-cancellation.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import { runInSlices } from "../../ports/run-slice.ts";
import type { CommitPreparation } from "../../shard/commit-preparation.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { AtomicEventChange } from "../events/atomic-event-change.ts";
import type { ReplacementDraftDependencies } from "../events/drafted-replacement.ts";
import { createTransactionEventsApi } from "../events/events-scope.ts";
import { applyDeferredEventOperation } from "./deferred-event-operation.ts";
import type { DeferredEventOperation } from "./deferred-event-operation.ts";

/** What reading a run's row counts as in a StepMeter. */
const RUN_ROW_BYTES = 512;

export interface SingleCancel {
  readonly kind: "event" | "run" | "runWithoutUndo";
  readonly namespaceId: number;
  readonly topic: string;
  readonly id: string;
}

/** Returns undefined if the operation cannot join a group. */
export function singleCancelOf(
  namespaceId: number,
  change: DeferredEventOperation,
): SingleCancel | undefined {
  if (change.kind === "cancel") {
    const { topic, ids, prefix, meta } = change.selector;
    const id = ids?.length === 1 && prefix === undefined && meta === undefined ? ids[0] : undefined;
    return id === undefined ? undefined : { kind: "event", namespaceId, topic, id };
  }
  if (change.kind !== "run" || change.command.operation !== "cancelRun") return undefined;
  const { topic, id, undo = true } = change.command.request;
  return { kind: undo ? "run" : "runWithoutUndo", namespaceId, topic, id };
}

export class CancelGroup implements CommitPreparation {
  /** The calls in their order, by the id that they cancel. */
  readonly calls = new Map<string, DeferredEventOperation>();
  readonly #deps: ReplacementDraftDependencies;
  readonly #first: SingleCancel;
  #change: AtomicEventChange | undefined;
  #runs: RunCancellation | undefined;

  constructor(deps: ReplacementDraftDependencies, first: SingleCancel) {
    this.#deps = deps;
    this.#first = first;
  }

  accepts({ kind, namespaceId, topic, id }: SingleCancel): boolean {
    const first = this.#first;
    const isAlike =
      kind === first.kind && namespaceId === first.namespaceId && topic === first.topic;
    return isAlike && !this.calls.has(id) && this.calls.size < SELECTED_IDS_MAX;
  }

  get isNeeded(): boolean {
    return this.#changeOf(this.calls.keys()).isNeeded;
  }

  async prepare(): Promise<void> {
    const { model, clock } = this.#deps;
    const { kind } = this.#first;
    const topic = this.#topic;
    if (topic === undefined) return;
    // The commit reports the failure, if it lasts.
    await model.largeBatches.backlog.whenPublished(topic.ref)?.catch(() => {});
    if (kind !== "event") {
      const runs = new RunCancellation(topic, kind === "run");
      const selecting = forEachInSteps(this.calls, ([id, call]) => {
        if (call.kind === "run" && call.command.expected === true) model.runs.select(runs, id);
        return RUN_ROW_BYTES;
      });
      await runInSlices(selecting, clock);
      this.#runs = runs;
      const change = this.#changeOf(runs.ids);
      if (change.isNeeded) this.#change = change;
    } else if (this.#areIndependentEvents) this.#change = this.#changeOf(this.calls.keys());
    await this.#change?.prepare();
  }

  apply(tx: Transaction): void {
    if (this.#areIndependentEvents) (this.#change ?? this.#changeOf(this.calls.keys())).apply(tx);
    else if (!this.#applyDraftedRuns(tx)) this.#applyEach(tx);
  }

  release(): void {
    this.#change?.release();
    this.#change = this.#runs = undefined;
  }

  /** Returns false, and changes nothing, if the calls must be applied one by one. */
  #applyDraftedRuns(tx: Transaction): boolean {
    const [change, runs] = [this.#change, this.#runs];
    if (change === undefined || runs === undefined || tx.atFinish !== undefined) return false;
    if (runs.topic !== this.#topic) return false;
    try {
      return tx.savepoint(() => {
        tx.useReserve();
        const count = this.#deps.model.runs.whileCancelling(runs, () => change.applyPrepared(tx));
        if (count !== undefined) this.#applyEach(tx, runs.cancelled);
        return count !== undefined;
      });
    } catch (error) {
      // The calls may still succeed in their own order, or without the draft's messages.
      if (isCronosError(error, "CONFLICT") || isCronosError(error, "TOO_LARGE")) return false;
      throw error;
    }
  }

  #applyEach(tx: Transaction, except?: ReadonlySet<string>): void {
    const events = createTransactionEventsApi(this.#deps.model, tx, this.#first.namespaceId);
    for (const [id, call] of this.calls)
      if (except?.has(id) !== true) applyDeferredEventOperation(events, call);
  }

  /** The end of a child or a run may publish an event, such as a join, that a later call cancels. */
  get #areIndependentEvents(): boolean {
    const topic = this.#first.kind === "event" ? this.#topic : undefined;
    return topic !== undefined && !this.#deps.model.results.reportsEnds(topic);
  }

  /** If the topic is invalid, divided or moving, the first call reports that. */
  get #topic(): Topic | undefined {
    const { namespaceId, topic } = this.#first;
    return tryOrUndefined(() => this.#deps.model.catalog.findWhole(topicRef(namespaceId, topic)));
  }

  #changeOf(ids: Iterable<string>): AtomicEventChange {
    const { model, clock } = this.#deps;
    const { namespaceId, topic } = this.#first;
    const request = { namespaceId, selector: { topic, ids: [...ids] }, runs: this.#runs };
    return new AtomicEventChange(model, request, () => clock.now());
  }
}
