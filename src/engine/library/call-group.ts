/**
 * Consecutive calls of an async transaction that are of one kind and in one namespace. The commit
 * applies them together, usually from a draft. If that is not possible or fails, it applies them one
 * by one, which also gives the client the right error. See docs/design/scheduler.md.
 */
import type { ErrorCode } from "../../base/errors.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import type { Steps } from "../../base/steps.ts";
import { SELECTED_IDS_MAX } from "../../models/events/changes/select.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../../models/events/run-data/run-types.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import type { Clock } from "../../ports/clock.ts";
import type { CommitPreparation } from "../../shard/commit-preparation.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { EventsScope } from "../events/events-scope-api.ts";
import {
  createShardTransactionEventsApi,
  createTransactionEventsApi,
} from "../events/events-scope.ts";
import { applyDeferredEventOperation } from "./deferred-event-operation.ts";
import type { DeferredEventOperation } from "./deferred-event-operation.ts";
import { tryToApply } from "../../shard/try-to-apply.ts";

export interface CallGroupDependencies {
  readonly model: EventsModel;
  readonly clock: Clock;
  /**
   * Whether a coordinator has routed the calls to this shard. They may then concern a part of a
   * divided topic, and the commit may hold locks.
   */
  readonly isRouted?: boolean;
  /** Whether the error of a commit must name the call that has failed, as for atomic(). */
  readonly namesFailedCall?: boolean;
}

export interface GroupedCall {
  readonly kind: "cancel" | "reschedule" | "cancelRun" | "cancelRunWithoutUndo" | "startOrSignal";
  readonly namespaceId: number;
  readonly topic: string;
  readonly ids: readonly string[];
  readonly operation: DeferredEventOperation;
}

export abstract class CallGroup implements CommitPreparation {
  readonly calls: GroupedCall[] = [];
  /** Whether the running operation has applied all calls. */
  isApplied = false;
  protected readonly deps: CallGroupDependencies;
  protected readonly first: GroupedCall;
  /** The first call on each id, by topic. */
  protected readonly topics = new Map<string, Map<string, GroupedCall>>();
  #idCount = 0;

  constructor(deps: CallGroupDependencies, first: GroupedCall) {
    this.deps = deps;
    this.first = first;
  }

  abstract readonly isNeeded: boolean;
  abstract prepare(): Promise<void>;
  abstract release(): void;
  /** If it returns false, its changes are undone. */
  protected abstract applyTogether(tx: Transaction): Steps<boolean>;

  accepts({ kind, namespaceId, topic, ids }: GroupedCall): boolean {
    if (kind !== this.first.kind || namespaceId !== this.first.namespaceId) return false;
    if (this.#idCount + ids.length > SELECTED_IDS_MAX) return false;
    // The cancel of a run's event may publish another one, with which the run undoes its steps.
    const isIdempotent = kind === "cancel" && !topic.startsWith(WORKFLOW_TOPIC_PREFIX);
    if (isIdempotent || kind === "startOrSignal") return true;
    return !ids.some((id) => this.topics.get(topic)?.has(id));
  }

  add(call: GroupedCall): void {
    this.calls.push(call);
    this.#idCount += call.ids.length;
    const byId = this.topics.get(call.topic) ?? new Map<string, GroupedCall>();
    this.topics.set(call.topic, byId);
    for (const id of call.ids) if (!byId.has(id)) byId.set(id, call);
  }

  removeLast(): void {
    const call = this.calls.pop();
    const byId = call && this.topics.get(call.topic);
    if (call === undefined || byId === undefined) return;
    this.#idCount -= call.ids.length;
    for (const id of call.ids) if (byId.get(id) === call) byId.delete(id);
    if (byId.size === 0) this.topics.delete(call.topic);
  }

  /** Applies all calls and sets `isApplied`, or changes nothing. */
  *apply(tx: Transaction, bytesMax = Infinity): Steps<void> {
    if (!this.mayApply) return;
    const { finalCodes } = this;
    if (!(yield* tryToApply(tx, { bytesMax, finalCodes }, this.applyTogether(tx)))) return;
    this.isApplied = true;
    tx.onUndone(
      () => (this.isApplied = false),
      () => (this.isApplied = true),
    );
  }

  /** Applies all calls, one by one if necessary. */
  *applyAll(tx: Transaction): Steps<void> {
    yield* this.apply(tx);
    if (this.isApplied) return;
    const events = this.eventsIn(tx);
    for (const { operation } of this.calls) {
      applyDeferredEventOperation(events, operation);
      yield;
    }
  }

  /** The errors after which the calls are not tried one by one. */
  protected get finalCodes(): readonly ErrorCode[] {
    // Single changes of events would write even more, and take seconds to fail.
    return this.first.operation.kind === "run" ? [] : ["TOO_LARGE"];
  }

  protected get mayApply(): boolean {
    return this.calls.length > 1;
  }

  protected eventsIn(tx: Transaction): EventsScope {
    const { model, isRouted = false } = this.deps;
    const create = isRouted ? createShardTransactionEventsApi : createTransactionEventsApi;
    return create(model, tx, this.first.namespaceId);
  }

  /** Returns undefined also if the topic is invalid or elsewhere, which its first call reports. */
  protected findTopic(name: string): Topic | undefined {
    const { model, isRouted = false } = this.deps;
    return tryOrUndefined(() => {
      const ref = topicRef(this.first.namespaceId, name);
      return isRouted ? model.catalog.findOpen(ref) : model.catalog.findWhole(ref);
    });
  }

  /** Publishes the remaining children of large batches in slices. The commit reports a failure. */
  protected async publishBacklog(name: string): Promise<void> {
    const { backlog } = this.deps.model.largeBatches;
    const ref = this.findTopic(name)?.ref;
    if (ref === undefined) return;
    if (this.deps.isRouted === true) await backlog.publishWithoutWaiting(ref);
    else await backlog.whenPublished(ref)?.catch(() => {});
  }
}
