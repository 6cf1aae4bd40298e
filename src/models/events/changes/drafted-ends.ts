/**
 * The *end* of a cancelled or rescheduled event is its effect on its run, and on the batch or step
 * that waits for it. Ends are most of the work of a large change, so each is a part of the draft that
 * does not depend on its event's block. runs/end-drafter.ts writes them.
 */
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { DraftPart, WriteDraft } from "../../../shard/write-draft.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { BlockChange } from "../topics/edited-block.ts";
import type { Topic } from "../topics/topic.ts";

export interface DraftedEnd {
  readonly part: DraftPart;
  readonly id: string;
}

/** Begins a new part of the draft, unless it returns undefined because nothing can be affected. */
export type DraftEnd = (event: Uint8Array, location: EventLocation) => DraftedEnd | undefined;

export interface EndsToDraft {
  readonly draft: WriteDraft;
  readonly topic: Topic;
  readonly change: BlockChange;
  /** Whether new events replace the cancelled ones, so that their runs, batches and steps continue. */
  readonly isReplacing: boolean;
}

/** The methods are called in this order. Those after write() are repeated if an operation is undone. */
export interface DraftedEnds {
  readonly add: DraftEnd;
  write(): Steps<void>;
  /** Returns the selected ids whose events the operation must leave as they are. */
  spare(view: ReadView): Steps<ReadonlySet<string>>;
  /** Receives each event that was published during the draft. */
  onPublished(event: Uint8Array): void;
  /** Drops the ends that are outdated, before the draft is applied. */
  check(tx: Transaction, kept: readonly DraftedEnd[]): Steps<void>;
  /** Completes the drafted runs, before anything else in the operation reads a run. */
  finishRuns(tx: Transaction): Steps<void>;
  /** Does the remaining work for these ends, after all events were changed. */
  report(tx: Transaction, kept: readonly DraftedEnd[]): Steps<void>;
}

/** Decides which drafted ends one operation applies. */
export class CheckedEnds {
  readonly kept: DraftedEnd[] = [];
  readonly #draft: WriteDraft;
  readonly #spared: ReadonlySet<string> | undefined;

  constructor(draft: WriteDraft, spared: ReadonlySet<string> | undefined) {
    this.#draft = draft;
    this.#spared = spared;
  }

  isSpared(end: DraftedEnd | undefined): boolean {
    return end !== undefined && this.#spared?.has(end.id) === true;
  }

  /** The operation changes the event, and leaves its report to this list. */
  keep(end: DraftedEnd | undefined): void {
    if (end !== undefined) this.kept.push(end);
  }

  /** The event has finished, or the operation looks it up again. */
  drop(end: DraftedEnd | undefined): void {
    if (end !== undefined) this.#draft.drop(end.part);
  }
}
