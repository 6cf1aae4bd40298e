/**
 * Lists the keys that are blocked by dead letters, ordered by the dead letter's partition and
 * offset.
 */
import { must } from "../../base/assert.ts";
import { invalidFieldError } from "../../base/invalid-argument.ts";
import { keyTagIfDeadLettersBlock } from "../../models/events/groups/group-limits.ts";
import type { Group } from "../../models/events/groups/group.ts";
import { decodeFailedEvent } from "../../models/events/groups/retry.ts";
import { eventIdOf } from "../../models/events/messages/stored-event.ts";
import { readEventTag } from "../../models/events/messages/read-event-tag.ts";
import {
  blockingDeadLettersPrefix,
  blockerKeyToDeadLetterKey,
  prefixUpperBound,
} from "../../models/events/topics/rows.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { BlockedKey, BlockedKeysQuery } from "./key-order-api.ts";
import type { Page } from "./page.ts";

const LIMIT_MAX = 10_000;
/** A page ends once this many bytes of dead letters have been read. */
const READ_BYTES_MAX = 4 * 1024 * 1024;

/** Does a step of the work on the group's index that a page needs, and returns whether none is left. */
export function prepareBlockedKeys(tip: ReadView, group: Group): boolean {
  const prefix = blockingDeadLettersPrefix(group.topic.id, group.id);
  const [blocker] = tip.range(prefix, prefixUpperBound(prefix), { limit: 1 });
  return blocker === undefined || group.order?.continueBuilding() !== false;
}

export function readBlockedKeysPage(
  tip: ReadView,
  group: Group,
  { limit = 100, after = "" }: BlockedKeysQuery,
): Page<BlockedKey> {
  if (!Number.isInteger(limit) || limit < 1 || limit > LIMIT_MAX) {
    throw invalidFieldError("limit", limit, `an integer from 1 to ${LIMIT_MAX}`);
  }
  if (!/^([0-9a-f]{16})?$/.test(after))
    throw invalidFieldError("after", after, "the next of a page");
  const items: BlockedKey[] = [];
  const tag = Buffer.from(keyTagIfDeadLettersBlock(group.limits) ?? "");
  const prefix = blockingDeadLettersPrefix(group.topic.id, group.id);
  const start = prefix + Buffer.from(after, "hex").toString("latin1");
  let bytes = 0;
  for (const [blocker] of tip.range(start, prefixUpperBound(prefix))) {
    const row = blockerKeyToDeadLetterKey(blocker);
    const waiting = group.order?.countBehind(row);
    if (waiting === undefined) continue;
    if (items.length === limit || bytes >= READ_BYTES_MAX) {
      return { items, next: Buffer.from(blocker.slice(prefix.length), "latin1").toString("hex") };
    }
    const { event } = decodeFailedEvent(must(tip.get(row), "Blocker has a dead letter"));
    items.push({ key: readEventTag(event, tag) ?? "", id: eventIdOf(event), waiting });
    bytes += event.length;
  }
  return { items };
}
