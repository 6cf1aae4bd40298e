/**
 * Checks the children of batches and workflow steps in a topic again. Deleting the topic or a group,
 * or moving a group's position, can end them without a delivery. Those count as cancelled.
 *
 * One operation checks a page of links. A row records where to continue, and keeps the links of a
 * deleted topic until then.
 */
import type { ClusterCapabilities } from "../../../base/capabilities.ts";
import { readKeyText } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { isUnfinished } from "../changes/event-state.ts";
import type { StepLink } from "../run-data/run-types.ts";
import { decodeJsonRowValue, encodeJsonRowValue, prefixUpperBound } from "../topics/rows.ts";
import type { Topic } from "../topics/topic.ts";
import { batchRowKeys, linkRechecksPrefix } from "./batch-rows.ts";
import type { BatchLink } from "./batch-rows.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { EventState } from "../changes/event-state.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import type { LinkedEvent } from "./linked-event.ts";
import type { CrossShardOutbox } from "./outbox.ts";

const LINKS_PER_OPERATION = 250;

interface Recheck {
  readonly topicId: number;
  readonly namespaceId: number;
  readonly topic: string;
  /** The key of the first link that is not checked yet. */
  readonly from: Key;
}

export interface LinkRecheckDependencies {
  readonly clock: Clock;
  readonly catalog: TopicCatalog;
  readonly outbox: CrossShardOutbox;
  readonly capabilities: ClusterCapabilities | undefined;
  /** Returns the event's state, or undefined if the event is unknown. */
  stateOf(tip: ReadView, event: LinkedEvent): EventState | undefined;
}

export class LinkRechecker {
  readonly #deps: LinkRecheckDependencies;

  constructor(deps: LinkRecheckDependencies) {
    this.#deps = deps;
  }

  /** Checks the first page. Returns whether more are left, for continue(). */
  begin(tx: Transaction, topic: Topic, isRemoved: boolean): boolean {
    // A closed topic is the copy that a move has left behind. Its events continue on another shard.
    if (topic.jobs.hasBatches !== true || topic.away !== undefined) return false;
    const { id: topicId, namespaceId, name } = topic;
    for (const { number } of topic.backlog)
      this.#deps.outbox.send(tx, { kind: "recheck", namespaceId, number });
    const recheck = { topicId, namespaceId, topic: name, from: batchRowKeys.links(topicId) };
    return this.#checkPage(tx, recheck, isRemoved ? undefined : topic);
  }

  hasWork(view: ReadView): boolean {
    return firstRecheck(view) !== undefined;
  }

  /** Checks the next page of any topic. Returns false if there is none. */
  continue(tx: Transaction): boolean {
    const recheck = firstRecheck(tx);
    if (recheck === undefined) return false;
    const { topicId, namespaceId, topic: name } = recheck;
    const topic = this.#deps.catalog.byId(topicId);
    tx.useReserve();
    tx.delete(batchRowKeys.recheck(topicId));
    if (topic?.away !== undefined) {
      this.#deps.outbox.send(tx, { kind: "recheckLinks", namespaceId, topic: name });
    } else if (!this.#checkPage(tx, recheck, topic) && topic === undefined) {
      tx.deleteRange(batchRowKeys.links(topicId), prefixUpperBound(batchRowKeys.links(topicId)));
    }
    return true;
  }

  /** `topic` is undefined if it was deleted. */
  #checkPage(tx: Transaction, recheck: Recheck, topic: Topic | undefined): boolean {
    const { outbox, stateOf, clock, capabilities } = this.#deps;
    const { topicId, namespaceId } = recheck;
    const prefix = batchRowKeys.links(topicId);
    // An earlier release would not continue if it became the leader.
    const limit =
      capabilities?.supports("largeBatches") !== false
        ? LINKS_PER_OPERATION
        : Number.MAX_SAFE_INTEGER - 1;
    const rows = tx.range(recheck.from, prefixUpperBound(prefix), { limit: limit + 1 });
    const links = Array.from(rows, ([key, value]) => {
      return [key, decodeJsonRowValue<BatchLink | StepLink>(value)] as const;
    });
    const numbers = new Set<number>();
    for (const [key, link] of links.slice(0, limit)) {
      if (!("step" in link)) numbers.add(link[0]);
      if (!("step" in link) || link.topic === recheck.topic) continue;
      const id = readKeyText(key, prefix.length).text;
      const state = topic && stateOf(tx, { topic, id, identity: link.event });
      if ((state !== undefined && isUnfinished(state)) || tx.get(key) === undefined) continue;
      tx.delete(key);
      const at = Math.min(clock.now(), tx.now);
      const action = { kind: "childEnded", link, end: { state: "cancelled" }, at } as const;
      outbox.send(tx, { kind: "run", namespaceId, topic: link.topic, id: link.id, action });
    }
    if (links.length > 0) tx.useReserve();
    for (const number of numbers) outbox.send(tx, { kind: "recheck", namespaceId, number });
    const from = links[limit]?.[0];
    if (from === undefined) return false;
    tx.put(batchRowKeys.recheck(topicId), encodeJsonRowValue({ ...recheck, from }));
    return true;
  }
}

function firstRecheck(view: ReadView): Recheck | undefined {
  const [row] = view.range(linkRechecksPrefix, prefixUpperBound(linkRechecksPrefix), { limit: 1 });
  return row && decodeJsonRowValue(row[1]);
}
