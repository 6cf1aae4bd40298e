/**
 * Consecutive calls of an async transaction whose kinds alternate, as in a loop that does several
 * things for each item. The commit applies them sorted into groups (call-order.ts). If that is not
 * possible or fails, it applies them in the given order, which also gives the client the right error.
 */
import { forEachInSteps, StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import { runInSlices } from "../../ports/run-slice.ts";
import type { CommitPreparation } from "../../shard/commit-preparation.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { OpenPublishGroups } from "../events/publish-group.ts";
import type { CallGroupDependencies } from "./call-group.ts";
import { CallGrouper } from "./call-grouper.ts";
import { isSelfContained, onlyAdds, sortCalls } from "./call-order.ts";
import type { SortableCall } from "./call-order.ts";
import { PostponedEvents } from "./postponed-events.ts";
import { withinQuotaRoom } from "./quota-room.ts";
import { SortedPublishes } from "./sorted-publishes.ts";
import { StartSignalGroup } from "./start-signal-group.ts";
import { tryToApply } from "../../shard/try-to-apply.ts";

/** With fewer changes of the kind, the given order takes at most about 50 ms longer. */
const ALTERNATIONS_MIN = 100;

interface SortedGroup extends CommitPreparation {
  applyAll(tx: Transaction): Steps<void>;
}

export class InterleavedCalls implements CommitPreparation {
  readonly calls: SortableCall[] = [];
  /** Whether the running operation has applied all calls. */
  isApplied = false;
  readonly #deps: CallGroupDependencies;
  readonly #followsDelays: boolean;
  readonly #namespaceIds = new Set<number>();
  #mayFreeQuota = false;
  #alternations = 0;
  #groups: readonly SortedGroup[] = [];
  #postponed: PostponedEvents | undefined;

  /** `earlier` has seen the transaction's calls before these. */
  constructor(deps: CallGroupDependencies, earlier: CallGrouper) {
    this.#deps = deps;
    this.#followsDelays = earlier.hasDelays;
  }

  add(call: SortableCall): void {
    const last = this.calls.at(-1) ?? call;
    const isOtherNamespace = call.kind !== "publish" && last.namespaceId !== call.namespaceId;
    if (last.kind !== call.kind || isOtherNamespace) this.#alternations++;
    this.calls.push(call);
    this.#namespaceIds.add(call.namespaceId);
    this.#mayFreeQuota ||= !onlyAdds(call.operation);
  }

  get isNeeded(): boolean {
    return this.#alternations >= ALTERNATIONS_MIN;
  }

  async prepare(): Promise<void> {
    this.#groups = await runInSlices(this.#sortIntoGroups(), this.#deps.clock);
    for (const group of this.#groups) if (group.isNeeded) await group.prepare();
  }

  release(): void {
    for (const group of this.#groups) group.release();
    this.#groups = [];
  }

  /** Applies all calls and sets `isApplied`, or changes nothing. */
  *apply(tx: Transaction, bytesMax = Infinity): Steps<void> {
    if (this.#groups.length === 0) return;
    this.isApplied = yield* tryToApply(tx, { bytesMax }, this.#applySorted(tx));
    if (this.isApplied)
      tx.onUndone(
        () => (this.isApplied = false),
        () => (this.isApplied = true),
      );
  }

  *#applySorted(tx: Transaction): Steps<boolean> {
    const { model } = this.#deps;
    if (this.#postponed !== undefined && !(yield* this.#postponed.areUnchanged(tx))) return false;
    const meter = new StepMeter();
    for (const call of this.calls) {
      if (!isSelfContained(model, tx, call)) return false;
      if (meter.add(0)) yield;
    }
    const namespaceIds = this.#mayFreeQuota ? this.#namespaceIds : [];
    yield* withinQuotaRoom(model, { tx, namespaceIds }, this.#applyGroups(tx));
    return true;
  }

  *#applyGroups(tx: Transaction): Steps<void> {
    for (const group of this.#groups) {
      yield* group.applyAll(tx);
      yield;
    }
  }

  *#sortIntoGroups(): Steps<SortedGroup[]> {
    const postponed = (this.#postponed = new PostponedEvents(this.#deps));
    const lists = yield* sortCalls(this.calls, (call) => postponed.add(call));
    if (lists.length > this.#alternations) return [];
    const groups: SortedGroup[] = [];
    const publishes = new OpenPublishGroups();
    const grouper = new CallGrouper(this.#deps);
    const newTopics = new Set<string>();
    if (this.#followsDelays) grouper.addOtherPublish();
    yield* forEachInSteps(lists.flat(), (call) => {
      if (call.kind === "publish") {
        const { event, options } = call.operation;
        const ref = topicRef(call.namespaceId, call.topic);
        if (this.#deps.model.catalog.find(ref) === undefined)
          newTopics.add(`${call.namespaceId} ${call.topic}`);
        grouper.addOtherPublish(event);
        const group = publishes.add({ namespaceId: call.namespaceId, event, options });
        if (group.publishes.length === 1) groups.push(new SortedPublishes(this.#deps, group));
      } else {
        publishes.close();
        const group = grouper.add(call);
        if (group instanceof StartSignalGroup) group.earlierNewTopics = newTopics.size;
        if (group.calls.length === 1) groups.push(group);
      }
      return 0;
    });
    return groups;
  }
}
