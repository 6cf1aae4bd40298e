/**
 * Delivers the messages that this shard has stored for other shards (its outbox, see
 * models/events/results/outbox.ts). One transaction deletes the messages here and applies them on
 * their target shards, so each takes effect exactly once.
 */
import { must } from "../../../base/assert.ts";
import { isCronosError } from "../../../base/errors.ts";
import type { ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { allSettledOrThrow } from "../../../engine/common/all-settled-or-throw.ts";
import { GLOBAL_TOPIC_NAMESPACE_ID, topicRef } from "../../../models/events/messages/topic-ref.ts";
import {
  isBacklogKey,
  lastOutboxKey,
  watchCurrentMessages,
} from "../../../models/events/results/outbox-rows.ts";
import type { OutboxMessage } from "../../../models/events/results/outbox.ts";
import {
  outboxPrefix,
  prefixUpperBound,
  decodeJsonRowValue,
} from "../../../models/events/topics/rows.ts";
import { awaitWithTimeout } from "../../../ports/sleep.ts";
import { RuntimeDiscoveredLocks } from "../../keys/discovered-locks.ts";
import { LockPlan } from "../../keys/several-keys.ts";
import { CrossShardCoordinator } from "../../transactions/coordinator.ts";
import type { CoordinatorDependencies } from "../../transactions/coordinator.ts";
import { eventLockName } from "../routing/topic-locks.ts";
import type { TransactionTopicChangeRouter } from "./routed-changes.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";
import { linkAddedBy } from "../../../models/events/results/run-message.ts";
import type { RunMessage } from "../../../models/events/results/run-message.ts";

const ROUND = { messages: 1_000, bytes: 1024 * 1024 } as const;
/** A message to a run counts as this many, because it usually replaces an event. */
const RUN_MESSAGE_COST = 4;
/** Rounds of the backlog are shorter, because a new message waits for the current one. */
const BACKLOG_MESSAGE_COST = 10;
/** Passing on a key's slot rewrites the block of the next run's event, and all its rows. */
const FREE_SLOT_COST = 40;
/**
 * The longest time that catchUp() delays a read while queued messages between shards are delivered.
 */
const CATCH_UP_MS_MAX = 2_000;
/**
 * The lock that keeps a delivery transaction from resending the messages of an earlier one that is
 * still prepared. It cannot collide with an event, because no topic has id 0.
 */
const outboxName = eventLockName(0, "outbox");

interface Calls {
  flush(skipsBacklog: boolean): void;
}

export interface OutboxSenderDependencies extends TopicRoutingDependencies {
  readonly host: CoordinatorDependencies;
  readonly changesOf: (
    coordinator: CrossShardCoordinator,
    found: RuntimeDiscoveredLocks,
  ) => TransactionTopicChangeRouter;
}

export class OutboxSender {
  readonly #deps: OutboxSenderDependencies;
  readonly #service: ShardRpcClient<Calls>;
  #round: Promise<void> | undefined;
  #isAwake = false;
  /**
   * The maximum number of messages in the next delivery transaction. A small message can cause a
   * large write, so the limit drops to 1 if a transaction is too large, and doubles after each
   * success.
   */
  #limit: number = ROUND.messages;

  constructor(deps: OutboxSenderDependencies) {
    const { links, model } = (this.#deps = deps);
    this.#service = links.offer<Calls>("outbox", {
      flush: (_from, skipsBacklog) => this.#flush(skipsBacklog),
    });
    model.results.outbox.onAdded = () => this.#wake();
    this.#wake();
  }

  /** Resolves when all shards have delivered their current messages. Runs on the meta shard. */
  async flushAll(): Promise<void> {
    const { host, links } = this.#deps;
    const others = host.routes.map.shards.filter((shard) => shard !== META_SHARD);
    for (const shard of others) await links.whenUp(shard);
    await this.#flushOn(others, META_SHARD);
  }

  /**
   * Like flushAll(), but skips backlogs and shards that are down, ignores errors, and gives up after
   * a timeout.
   */
  async catchUp(senders = this.#deps.links.others, last: number = META_SHARD): Promise<void> {
    const { clock, links } = this.#deps;
    const linked = senders.filter(
      (shard) => shard !== last && links.linkToken(shard) !== undefined,
    );
    await awaitWithTimeout(
      clock,
      CATCH_UP_MS_MAX,
      this.#flushOn(linked, last, true).catch(() => {}),
    );
  }

  async #flushOn(shards: readonly number[], last: number, skipsBacklog = false): Promise<void> {
    const upgraded = shards.filter((shard) =>
      this.#deps.links.shardSupports(shard, "topicRouting"),
    );
    await allSettledOrThrow(
      upgraded.map((shard) => this.#service.call(shard, "flush", skipsBacklog)),
    );
    // The other shards' messages can add to the outbox of their receiver.
    await this.#service.call(last, "flush", skipsBacklog);
  }

  #wake(): void {
    const { shard, clock, links } = this.#deps;
    if (this.#isAwake || links.isClosed || lastOutboxKey(shard.tip) === undefined) return;
    this.#isAwake = true;
    const send = async (): Promise<void> => {
      await this.#deps.host.tasks.retryUntilDone("Sending events to other shards", () =>
        this.#flush(),
      );
      this.#isAwake = false;
      this.#wake();
    };
    clock.soon(() => void send());
  }

  async #flush(skipsBacklog = false): Promise<void> {
    const { shard, host } = this.#deps;
    const areLeft = watchCurrentMessages(shard.tip, skipsBacklog);
    while (areLeft()) {
      this.#round ??= host.routes
        .runRouted(() => this.#send())
        .finally(() => (this.#round = undefined));
      await this.#round;
    }
  }

  async #send(): Promise<void> {
    const { host, links, feed } = this.#deps;
    const coordinator = new CrossShardCoordinator(host, host.openSession());
    const found = new RuntimeDiscoveredLocks();
    const names = new Map([[links.own, { keys: [outboxName], ranges: [] }]]);
    // Under the lease, the commit still waits for the meta shard if a message needs it.
    const ready = async () => (feed?.isOnLease === true ? undefined : links.whenUp(META_SHARD));
    found.topics = { names, ready };
    try {
      for (;;) {
        // Build the lock plan by hand, with only topic locks. RuntimeDiscoveredLocks.addTo() would
        // lock all keys after a few retries, although this transaction uses none.
        const plan = new LockPlan(coordinator);
        plan.addShard(links.own);
        plan.addTopics(found.topics);
        try {
          await plan.atomically(async () => this.#take(coordinator, found));
          this.#limit = Math.min(2 * this.#limit, ROUND.messages);
          return;
        } catch (error) {
          if (isCronosError(error, "TOO_LARGE")) this.#limit = 1;
          if (!found.restartsAfter(error)) throw error;
        }
      }
    } finally {
      coordinator.close();
    }
  }

  #take(coordinator: CrossShardCoordinator, found: RuntimeDiscoveredLocks): void {
    const { shard, host, changesOf } = this.#deps;
    const tx = must(coordinator.branch.session.transaction);
    const changes = changesOf(coordinator, found);
    const rows = shard.tip.range(outboxPrefix, prefixUpperBound(outboxPrefix), {
      limit: this.#limit,
    });
    let bytes = 0;
    let count = 0;
    for (const [key, value] of rows) {
      const message = decodeJsonRowValue<OutboxMessage>(value);
      const namespaceId = "topic" in message ? message.namespaceId : GLOBAL_TOPIC_NAMESPACE_ID;
      // Drop a message that may publish an event if its namespace was removed. Applying it
      // would create a topic in that namespace.
      const mayPublish = message.kind === "copy" || message.kind === "run";
      const isOrphan = mayPublish && host.namespaces.pathOf(namespaceId) === undefined;
      if (!isOrphan) changes.add({ kind: "message", namespaceId, message });
      if (!isOrphan && message.kind === "run") this.#notifyMovedParent(changes, message);
      tx.checkRow(key);
      tx.delete(key);
      count += costOf(message, isBacklogKey(key));
      if ((bytes += value.length) >= ROUND.bytes || count >= ROUND.messages) break;
    }
  }

  /**
   * A run that has moved uses another shard's outbox, so its cancellation of a child may overtake
   * the child's start. Such a parent is notified of it. Any other stays until the commit.
   */
  #notifyMovedParent(changes: TransactionTopicChangeRouter, start: RunMessage): void {
    const link = linkAddedBy(start.action);
    if (link === undefined) return;
    const { namespaceId } = start;
    const action = { kind: "childStartedLate", link } as const;
    const message = { ...start, topic: link.topic, id: link.id, action };
    const change = { kind: "message", namespaceId, message } as const;
    const topic = this.#deps.model.catalog.find(topicRef(namespaceId, link.topic));
    if (topic?.isWhole === true) changes.mention(change);
    else changes.add(change);
  }
}

/** Returns what the message counts as toward the size of a round. */
function costOf(message: OutboxMessage, isInBacklog: boolean): number {
  if (message.kind !== "run") return message.kind === "cancelled" ? message.indexes.length : 1;
  if (message.action.kind === "freeSlot") return FREE_SLOT_COST;
  return isInBacklog ? BACKLOG_MESSAGE_COST : RUN_MESSAGE_COST;
}
