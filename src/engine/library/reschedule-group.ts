/** Calls that reschedule events by their ids. Each has its own time, but a block is rewritten only once. */
import type { ErrorCode } from "../../base/errors.ts";
import { mapInSteps, wrapEachStep } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { LocatedIds } from "../../models/events/changes/located-ids.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { createRescheduleChange } from "../events/event-lookup-and-change.ts";
import { CallGroup } from "./call-group.ts";

/** Fewer ids are looked up within about 10 ms. */
const LOCATED_IDS_MIN = 300;

export class RescheduleGroup extends CallGroup {
  readonly #located = new Map<string, LocatedIds | undefined>();

  get isNeeded(): boolean {
    return [...this.topics].some(([name, calls]) => this.#isLarge(name, [...calls.keys()]));
  }

  async prepare(): Promise<void> {
    for (const [name, calls] of this.topics) {
      const ids = [...calls.keys()];
      if (!this.#isLarge(name, ids)) continue;
      await this.publishBacklog(name);
      const topic = this.findTopic(name);
      if (topic) this.#located.set(name, await this.deps.model.changes.locate(topic, ids));
    }
  }

  release(): void {
    for (const located of this.#located.values()) located?.draft.release();
    this.#located.clear();
  }

  protected override get finalCodes(): readonly ErrorCode[] {
    // Only the single calls show which of them exceeds the quota.
    if (this.deps.namesFailedCall === true) return super.finalCodes;
    return [...super.finalCodes, "LIMIT_EXCEEDED"];
  }

  /**
   * Some calls may free the quota that others use, and the group changes their order. So the quota
   * is checked only at the end. If it is exceeded then, it would also refuse one of the single calls.
   */
  protected *applyTogether(tx: Transaction): Steps<boolean> {
    const { model } = this.deps;
    let pending = 0;
    const isApplied = yield* wrapEachStep(this.#reschedule(tx), (step) => {
      const { onStored } = model;
      model.onStored = (usage) => {
        if (usage.isMoved === true) pending += usage.pending;
        else onStored?.(usage);
      };
      try {
        return step();
      } finally {
        model.onStored = onStored;
      }
    });
    const { namespaceId } = this.first;
    if (isApplied && pending > 0)
      model.onStored?.({ view: tx, namespaceId, pending, bytes: 0, isMoved: true });
    return isApplied;
  }

  *#reschedule(tx: Transaction): Steps<boolean> {
    for (const [name, calls] of this.topics) {
      const times = yield* mapInSteps(new Set(calls.values()), ({ ids, operation }) => {
        const { at } = operation as { readonly at: number };
        // It throws if the time is invalid.
        createRescheduleChange(at, tx.now);
        return { ids, at };
      });
      const topic = this.findTopic(name);
      const request = { times, located: this.#located.get(name) };
      if (!topic || !(yield* this.deps.model.changes.rescheduleEach(tx, topic, request)))
        return false;
    }
    return true;
  }

  #isLarge(name: string, ids: readonly string[]): boolean {
    const topic = this.findTopic(name)?.ref;
    if (topic === undefined) return false;
    return (
      ids.length >= LOCATED_IDS_MIN || this.deps.model.changes.preparer.isLarge({ topic, ids })
    );
  }
}
