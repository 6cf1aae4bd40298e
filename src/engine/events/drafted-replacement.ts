/** Drafts the cancel of the events that a large PublishGroup replaces. See docs/design/scheduler.md. */
import { wrapEachStep } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import { isDebounced } from "../../models/events/publish/debounce.ts";
import type { CancelledByDraft } from "../../models/events/publish/replacement.ts";
import type { Clock } from "../../ports/clock.ts";
import { runInSlices } from "../../ports/run-slice.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { AtomicEventChange } from "./atomic-event-change.ts";
import type { PublishGroupTarget } from "./publish-group.ts";
import { hasReplaceOption } from "./publish-options.ts";

/** Fewer events are replaced within about 20 ms. */
const DRAFTED_EVENTS_MIN = 1500;
const STEP_IDS = 100;

export interface ReplacementDraftDependencies {
  readonly model: EventsModel;
  readonly clock: Clock;
}

export class DraftedReplacement {
  readonly #deps: ReplacementDraftDependencies;
  readonly #target: PublishGroupTarget;
  #cancel: AtomicEventChange | undefined;

  constructor(deps: ReplacementDraftDependencies, target: PublishGroupTarget) {
    this.#deps = deps;
    this.#target = target;
  }

  isNeededFor(events: number): boolean {
    const { options } = this.#target;
    return events >= DRAFTED_EVENTS_MIN && hasReplaceOption(options.replace);
  }

  /** `chunks` yields the ids of the group's events. */
  async prepare(chunks: Iterable<readonly string[]>): Promise<void> {
    const { model, clock } = this.#deps;
    const { namespaceId, topic, options } = this.#target;
    const ids = await runInSlices(this.#collect(chunks), clock);
    const request = {
      namespaceId,
      selector: { topic, ids },
      isReplacing: true,
      isForDebounce: isDebounced(options),
    };
    this.#cancel = new AtomicEventChange(model, request, () => clock.now());
    if (this.#cancel.isNeeded) await this.#cancel.prepare();
  }

  /** Returns undefined, and changes nothing, if there is no valid draft. */
  *apply(tx: Transaction, mayOmitRows = false): Steps<CancelledByDraft | undefined> {
    const cancel = this.#cancel;
    if (cancel === undefined) return undefined;
    const { predecessors } = cancel;
    // A debounced publish would find the drafted events again if their rows were left out.
    const omitsRows = mayOmitRows && predecessors === undefined;
    const count = yield* wrapEachStep(cancel.applyDraft(tx, omitsRows), (step) =>
      this.#deps.model.runs.whileReplacing(step),
    );
    return count === undefined ? undefined : (predecessors ?? "all");
  }

  release(): void {
    this.#cancel?.release();
    this.#cancel = undefined;
  }

  *#collect(chunks: Iterable<readonly string[]>): Steps<string[]> {
    const { changes } = this.#deps.model;
    const ref = topicRef(this.#target.namespaceId, this.#target.topic);
    const all: string[] = [];
    for (const ids of chunks) {
      for (let at = 0; at < ids.length; at += STEP_IDS) {
        const some = ids.slice(at, at + STEP_IDS);
        changes.dropAllReplaced(ref, some);
        all.push(...some);
        yield;
      }
    }
    return all;
  }
}
