/**
 * Makes a batch or a step wait for the event that replaces its job. The cancel of a replaced event is
 * not reported, so the same operation must move the link. Otherwise nothing would ever end the wait.
 */
import { must } from "../../../base/assert.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { CancelRescheduleService } from "../changes/event-changes.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { eventErrorNumber } from "../messages/event-error.ts";
import type { EventList } from "../messages/event-list.ts";
import { topicRef } from "../messages/topic-ref.ts";
import { sameTopic, topicName } from "../publish/publish.ts";
import type { PublishOutcome } from "../publish/publish.ts";
import type { StepLink } from "../run-data/run-types.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import { listedEventId } from "../topics/child-set.ts";
import { findStoredEvent } from "../topics/lookup.ts";
import { encodeJsonRowValue } from "../topics/rows.ts";
import type { Topic } from "../topics/topic.ts";
import { batchRowKeys, readJsonRow } from "./batch-rows.ts";
import type { BatchLink } from "./batch-rows.ts";
import { describeEvent, identityInLink, identityOf, locateLinkedEvent } from "./linked-event.ts";
import type { EndedEvent } from "./linked-event.ts";

interface PublishedList {
  readonly list: EventList;
  readonly namespaceId: number;
  readonly outcome: PublishOutcome;
  readonly isSpared?: ((location: EventLocation) => boolean) | undefined;
}

interface MoveLinksDependencies {
  readonly catalog: TopicCatalog;
  readonly changes: Pick<CancelRescheduleService, "locationsOf">;
}

/** Points the link under the event's id, if there is one, at this event. */
export function moveLink(tx: Transaction, event: EndedEvent): void {
  const identity = identityOf(event);
  if (identity === undefined || event.topic.jobs.hasBatches !== true) return;
  const key = batchRowKeys.link(event.topic.id, event.id);
  const link = readJsonRow<BatchLink | StepLink>(tx, key);
  if (link === undefined) return;
  const moved = "step" in link ? { ...link, event: identity } : [link[0], link[1], identity];
  tx.put(key, encodeJsonRowValue(moved));
}

/**
 * Calls moveLink() for each event that was just published. The last event with an id wins. A running
 * event that was spared keeps its link, because it may still succeed or become a dead letter.
 */
export function moveLinks(
  tx: Transaction,
  { catalog, changes }: MoveLinksDependencies,
  { list, namespaceId, outcome, isSpared }: PublishedList,
): void {
  let topic: Topic | undefined;
  for (let item = 0, named = -1; item < list.count; item++) {
    if (list.error[item] !== eventErrorNumber.none) continue;
    if (named < 0 || !sameTopic(list, named, item))
      topic = catalog.find(topicRef(namespaceId, topicName(list, (named = item))));
    if (topic?.jobs.hasBatches !== true) continue;
    const id = listedEventId(list, item);
    if (isSpared !== undefined) {
      const link = readJsonRow<BatchLink | StepLink>(tx, batchRowKeys.link(topic.id, id));
      const linked = link && { topic, id, identity: identityInLink(link) };
      if (linked === undefined) continue;
      const spared = locateLinkedEvent(tx, changes, linked).find(isSpared);
      if (spared !== undefined) {
        // A link without an identity would also stand for the successor.
        const stored = must(findStoredEvent(tx, spared.partition, spared.offset));
        if (linked.identity === undefined) moveLink(tx, describeEvent(topic, spared, stored));
        continue;
      }
    }
    const partition = outcome.partition[item] as number;
    const position = { partition, offset: outcome.offset[item] as number };
    moveLink(tx, { topic, id, position, createdAt: tx.now });
  }
}
