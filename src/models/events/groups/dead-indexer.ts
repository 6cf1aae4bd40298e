/**
 * Adds dead letters stored by earlier CronosDB releases to the index by time of death
 * (dead-index.ts).
 */
import { isCronosError } from "../../../base/errors.ts";
import type { Key } from "../../../base/key.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import { putDeadLetterIndexEntry } from "./dead-index.ts";
import { readDeadLetters } from "./dead-letters.ts";
import type { Group } from "./group.ts";
import type { GroupRegistry } from "./groups.ts";

const OPERATION_LETTERS = 500;
/** The delay before retrying an operation that the shard rejected. */
const RETRY_MS = 10_000;

export interface DeadLetterIndexerDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly catalog: TopicCatalog;
  readonly groups: GroupRegistry;
}

/** Works in the background until all of the groups are indexed, or the database is closed. */
export async function indexDeadLetters(
  deps: DeadLetterIndexerDependencies,
  groups: readonly Group[],
): Promise<void> {
  const { shard, clock } = deps;
  for (const group of groups) {
    let after: Key | undefined;
    do {
      const start = after;
      try {
        after = await shard.execute((tx) => indexBatch(tx, deps, { group, after: start }));
      } catch (error) {
        if (!isCronosError(error)) throw error;
        if (error.code === "CLOSED") return;
        await new Promise<void>((resolve) => void clock.after(RETRY_MS, resolve));
        after ??= "";
      }
    } while (after !== undefined);
  }
}

/** Indexes one batch of dead letters. Returns the key to continue after, or undefined when done. */
function indexBatch(
  tx: Transaction,
  { catalog, groups }: DeadLetterIndexerDependencies,
  { group, after }: { readonly group: Group; readonly after: Key | undefined },
): Key | undefined {
  const { topic } = group;
  if (catalog.byId(topic.id) !== topic || groups.of(topic).get(group.name) !== group) {
    return undefined;
  }
  const filter = { topic, groupId: group.id, ids: undefined };
  const { letters, next } = readDeadLetters(tx, filter, { after, limit: OPERATION_LETTERS });
  for (const letter of letters) putDeadLetterIndexEntry(tx, group, letter);
  if (next === undefined) groups.markIndexed(tx, group);
  return next;
}
