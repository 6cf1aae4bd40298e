/** Queues the publishes of an interactive transaction in groups, for its commit on this shard. */
import type { Steps } from "../../base/steps.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import { nextSlice } from "../../ports/scheduler.ts";
import type { CommitPreparation } from "../../shard/commit-preparation.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { DraftedReplacement } from "../events/drafted-replacement.ts";
import type { ReplacementDraftDependencies } from "../events/drafted-replacement.ts";
import { encodePublishChunk, listPublishes, publishListedChunk } from "../events/publish-chunks.ts";
import type { Predictions, PublishChunk } from "../events/publish-chunks.ts";
import { OpenPublishGroups } from "../events/publish-group.ts";
import type { GroupedPublish, PublishGroup } from "../events/publish-group.ts";
import type { SlicedCall } from "./sliced-calls.ts";

/** A transaction with fewer publishes encodes them in its commit. */
const PREPARED_EVENTS_MIN = 500;
const PREPARED_BYTES_MIN = 1024 * 1024;

export interface QueuedPublish extends GroupedPublish {
  /** Estimates how much the publish will write. */
  readonly heldBytes: number;
}

interface QueuedGroup {
  readonly group: PublishGroup;
  readonly replacement: DraftedReplacement;
  /**
   * An encoded event's delay starts just before the commit. So it must not follow an operation that
   * publishes by itself, whose events would then be due after it.
   */
  readonly mayEncode: boolean;
  chunks?: PublishChunk[] | undefined;
}

type AtCommit = (call: SlicedCall, heldBytes: number) => void;

export class LocalPublishes implements CommitPreparation {
  readonly #deps: ReplacementDraftDependencies;
  readonly #transaction: InteractiveTransaction;
  readonly #atCommit: AtCommit;
  readonly #open = new OpenPublishGroups();
  readonly #queued: QueuedGroup[] = [];
  /** The groups that prepare() has seen. A rollback empties #queued before release() is called. */
  #prepared: readonly QueuedGroup[] = [];
  #lastCallback: object | undefined;
  #mayEncode = true;
  #events = 0;
  #bytes = 0;

  /** `atCommit` must register one callback of the transaction for each call. */
  constructor(
    deps: ReplacementDraftDependencies,
    transaction: InteractiveTransaction,
    atCommit: AtCommit,
  ) {
    this.#atCommit = atCommit;
    this.#deps = deps;
    this.#transaction = transaction;
  }

  /** The commit skips a group if `applySorted` of its first publish returns true. */
  add(publish: QueuedPublish, applySorted?: SlicedCall<boolean>): void {
    const transaction = this.#transaction;
    let first: QueuedGroup | undefined;
    // Each event has a callback, which counts toward the transaction's size.
    this.#atCommit((tx) => this.#apply(tx, first, applySorted), publish.heldBytes);
    this.#lastCallback = transaction.lastAtCommit;
    const group = this.#open.add(publish);
    if (group.publishes.length === 1) {
      const replacement = new DraftedReplacement(this.#deps, group);
      first = { group, replacement, mayEncode: this.#mayEncode };
      if (this.#queued.push(first) === 1) transaction.prepareCommit(this);
    }
    this.#events++;
    this.#bytes += publish.heldBytes;
    transaction.onUndone(() => {
      this.endGroups();
      group.publishes.pop();
      if (first !== undefined) this.#queued.pop();
    });
  }

  /** Keeps later publishes behind another change of events. */
  endGroups(): void {
    this.#open.close();
  }

  /** Calls endGroups() if anything else was deferred to the commit since the last publish. */
  endGroupsAfterOtherWrite(): void {
    if (this.#transaction.lastAtCommit !== this.#lastCallback) this.endGroups();
  }

  /** Keeps later publishes behind an operation that publishes events by itself. */
  beforeOtherPublish(): void {
    this.endGroups();
    this.#mayEncode = false;
  }

  get isNeeded(): boolean {
    return this.#events >= PREPARED_EVENTS_MIN || this.#bytes >= PREPARED_BYTES_MIN;
  }

  /** Drafts the replacements, and encodes the events, which takes longer than storing them. */
  async prepare(): Promise<void> {
    const { model, clock } = this.#deps;
    const queued = (this.#prepared = [...this.#queued]);
    for (const { group, replacement } of queued) {
      if (!replacement.isNeededFor(group.publishes.length)) continue;
      await replacement.prepare([group.surviving().map(({ event }) => event.id)]);
    }
    let events = PREPARED_EVENTS_MIN;
    for (const each of queued.filter(({ mayEncode }) => mayEncode)) {
      const chunks: PublishChunk[] = [];
      for (const publishes of each.group.chunks()) {
        if (events >= PREPARED_EVENTS_MIN || publishes.length > 1) {
          await nextSlice(clock);
          events = 0;
        }
        chunks.push(encodePublishChunk(model.list, publishes, clock.now()));
        events += publishes.length;
      }
      each.chunks = chunks;
    }
  }

  release(): void {
    for (const each of this.#prepared) {
      each.chunks = undefined;
      each.replacement.release();
    }
  }

  *#apply(
    tx: Transaction,
    queued: QueuedGroup | undefined,
    applySorted: SlicedCall<boolean> | undefined,
  ): Steps<void> {
    if (queued === undefined || (applySorted !== undefined && (yield* applySorted(tx)))) return;
    const { group, replacement, chunks } = queued;
    const { model } = this.#deps;
    const { namespaceId, topic, options } = group;
    model.catalog.findWhole(topicRef(namespaceId, topic));
    const drafted = tx.atFinish === undefined ? yield* replacement.apply(tx) : undefined;
    const publishList = (expected: Predictions): void =>
      publishListedChunk(tx, model, { namespaceId, topic, options, expected, drafted });
    if (chunks === undefined) {
      let count = 0;
      for (const some of group.chunks()) {
        if (count++ > 0) yield;
        publishList(listPublishes(model.list, some, tx.now));
      }
      return;
    }
    for (const { events, expected } of chunks) {
      model.list.scanBatch(events);
      publishList(expected);
      yield;
    }
  }
}
