/** A cancel or reschedule that is one operation. A large one is prepared in time slices first. */
import { CronosError } from "../../base/errors.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import { finishSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { EndsToDraft } from "../../models/events/changes/drafted-ends.ts";
import type { PreparedChange } from "../../models/events/changes/prepared-change.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import type { DraftedPredecessors } from "../../models/events/publish/debounce.ts";
import { DraftedPredecessorIndex } from "../../models/events/publish/drafted-predecessors.ts";
import type { RunCancellation } from "../../models/events/runs/run-cancellation.ts";
import type { CommitPreparation } from "../../shard/commit-preparation.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { tryToApply } from "../../shard/try-to-apply.ts";
import { createRescheduleChange } from "./event-lookup-and-change.ts";
import { createTransactionEventsApi } from "./events-scope.ts";
import type { JobSelector } from "./job-selector.ts";

/** If more events were published since the draft, the change may consist mostly of those. */
const UNDRAFTED_EVENTS_MAX = 5000;

export interface AtomicEventChangeRequest {
  readonly namespaceId: number;
  readonly selector: JobSelector;
  /** The new time of the events. If it is undefined, they are cancelled. */
  readonly at?: number | undefined;
  /** Whether a publish follows that replaces the cancelled events. */
  readonly isReplacing?: boolean;
  /** Whether a debounced publish follows, so that only pending events are prepared. */
  readonly isForDebounce?: boolean;
  /** It is set if the cancel stands for commands on these runs. */
  readonly runs?: RunCancellation | undefined;
}

export class AtomicEventChange implements CommitPreparation {
  readonly #model: EventsModel;
  readonly #request: AtomicEventChangeRequest;
  readonly #now: () => number;
  #prepared: PreparedChange | undefined;
  #publishedAtDraft = 0;
  #wasLarge = false;
  #sizeError: CronosError | undefined;
  #predecessors: DraftedPredecessorIndex | undefined;

  constructor(model: EventsModel, request: AtomicEventChangeRequest, now: () => number) {
    this.#model = model;
    this.#request = request;
    this.#now = now;
  }

  /** An invalid request is not prepared, and apply() reports its error. Neither is a handle's cancel. */
  get isNeeded(): boolean {
    if (this.#request.selector.unlessEnded === true) return false;
    return tryOrUndefined(() => this.#model.changes.preparer.isLarge(this.#selector)) === true;
  }

  get predecessors(): DraftedPredecessors | undefined {
    return this.#predecessors;
  }

  async prepare(): Promise<void> {
    const { at, runs, isForDebounce, isReplacing = false } = this.#request;
    const change =
      at === undefined
        ? ({ kind: "cancel" } as const)
        : tryOrUndefined(() => createRescheduleChange(at, this.#now()));
    const newCollector =
      isForDebounce === true
        ? () => (this.#predecessors = new DraftedPredecessorIndex())
        : undefined;
    const draftEnds =
      runs && ((ends: EndsToDraft) => this.#model.runs.draftEnds({ ...ends, runs }));
    const request = change && {
      selector: this.#selector,
      change,
      isReplacing,
      newCollector,
      draftEnds,
    };
    const prepared = request && (await this.#model.changes.preparer.prepare(request));
    this.#wasLarge = true;
    this.#publishedAtDraft = this.#publishedEvents;
    if (!(prepared instanceof CronosError)) this.#prepared = prepared;
    else if (!isReplacing) this.#sizeError = prepared;
  }

  /** Changes the events in the running operation, and returns their number. */
  apply(tx: Transaction): number {
    this.#checkSize(tx);
    // This shard must refuse a divided topic, of which it has only some partitions.
    const mayApply = tx.atFinish === undefined && this.#prepared?.result.topic.isWhole === true;
    const count = mayApply ? this.applyPrepared(tx) : undefined;
    if (count !== undefined) return count;
    const { namespaceId, selector, at } = this.#request;
    const events = createTransactionEventsApi(this.#model, tx, namespaceId);
    return at === undefined ? events.cancel(selector) : events.reschedule(selector, at);
  }

  /** Works like apply(), in steps between which a sliced commit can pause. */
  *steps(tx: Transaction): Steps<number> {
    const isWhole = this.#topic?.isWhole === true;
    return (isWhole ? yield* this.applyInSteps(tx) : undefined) ?? this.apply(tx);
  }

  /**
   * Applies a large change from its draft, or without it if that is not useful, usually because
   * others have changed the same events. If the change is small, or fails without a draft, it
   * returns undefined and changes nothing. The refusal of a quota or of the size limit is thrown.
   */
  *applyInSteps(tx: Transaction, omitsRows = false): Steps<number | undefined> {
    const { changes } = this.#model;
    // If others have cancelled the events, the change is small by now, but it scans their deleted rows.
    const isLarge = this.#wasLarge || this.isNeeded;
    if (this.#sizeError !== undefined || !isLarge) return undefined;
    const isMostlyKnown = this.#publishedEvents - this.#publishedAtDraft <= UNDRAFTED_EVENTS_MAX;
    if (isMostlyKnown && this.#prepared !== undefined) yield* this.#prepared.draft.declareRows(tx);
    const isUseful =
      isMostlyKnown &&
      this.#prepared !== undefined &&
      changes.preparer.isUseful(tx, this.#prepared);
    if (isUseful) {
      const count = yield* this.applyDraft(tx, omitsRows);
      if (count !== undefined) return count;
      // The commit may run several times, and should not try a refused draft again.
      this.release();
    }
    const result = { count: 0 };
    const steps = this.#changeInSteps(tx, result);
    const options = { bytesMax: Infinity, finalCodes: ["LIMIT_EXCEEDED", "TOO_LARGE"] } as const;
    return (yield* tryToApply(tx, options, steps)) ? result.count : undefined;
  }

  *#changeInSteps(tx: Transaction, result: { count: number }): Steps<boolean> {
    const { at } = this.#request;
    const change =
      at === undefined ? ({ kind: "cancel" } as const) : createRescheduleChange(at, tx.now);
    this.#model.catalog.findOpen(this.#selector.topic);
    result.count = yield* this.#model.changes.changeInSteps(tx, this.#selector, change);
    return true;
  }

  /** Returns undefined, and changes nothing, if the change is not prepared or that is outdated. */
  applyPrepared(tx: Transaction, omitsRows = false): number | undefined {
    return finishSteps(this.applyDraft(tx, omitsRows));
  }

  /** Works like applyPrepared(), in steps. */
  *applyDraft(tx: Transaction, omitsRows = false): Steps<number | undefined> {
    this.#checkSize(tx);
    return (
      this.#prepared && (yield* this.#model.changes.preparer.apply(tx, this.#prepared, omitsRows))
    );
  }

  release(): void {
    this.#prepared?.draft.release();
    this.#prepared = this.#predecessors = this.#sizeError = undefined;
  }

  /** The operation would hold the thread for seconds, only to fail too. A dry run has no limit. */
  #checkSize(tx: Transaction): void {
    if (this.#sizeError !== undefined && tx.atFinish === undefined) throw this.#sizeError;
  }

  /** The number of events that the topic has ever got. */
  get #publishedEvents(): number {
    return this.#topic?.partitions.reduce((sum, { nextOffset }) => sum + nextOffset, 0) ?? 0;
  }

  get #topic() {
    return tryOrUndefined(() => this.#model.catalog.find(this.#selector.topic));
  }

  get #selector() {
    const { namespaceId, selector } = this.#request;
    return { ...selector, topic: topicRef(namespaceId, selector.topic) };
  }
}
