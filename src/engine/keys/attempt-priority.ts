/**
 * Protects a further attempt of a sliced write from the writers that have made it start again. Like
 * the retry of a transaction, it gets priority on its rows and reserves them.
 */
import { keyAfterPrefix } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { forEachInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { Keyspace } from "../../models/keys/rows.ts";
import { KeyRangeSet } from "../../shard/retry-priorities.ts";
import type { RetryPriority } from "../../shard/retry-priorities.ts";
import type { Shard } from "../../shard/shard.ts";

/** Reserving a namespace delays all its scripts, so the first protected attempt does without. */
const ATTEMPTS_BEFORE_RESERVING_NAMESPACES = 2;

export interface FurtherAttempt {
  /** The number of attempts that have failed. */
  readonly attempts: number;
  readonly rows: KeyRangeSet;
  /** Without it, retries that read the rows do not take turns with this attempt. */
  readonly writes?: KeyRangeSet;
  readonly spaces: readonly Pick<Keyspace, "namespaceId">[];
  /** Called before the wait for earlier priorities. */
  readonly onTaken?: (priority: RetryPriority) => void;
}

/** Resolves with undefined if there are too many priorities. The caller must end the priority. */
export async function takeAttemptPriority(
  shard: Shard,
  { attempts, rows, writes = new KeyRangeSet(), spaces, onTaken }: FurtherAttempt,
): Promise<RetryPriority | undefined> {
  const priority = shard.retryPriorities.take({ reads: rows, writes });
  if (priority === undefined) return undefined;
  priority.reservesNamespaces = attempts >= ATTEMPTS_BEFORE_RESERVING_NAMESPACES;
  onTaken?.(priority);
  await priority.begun;
  const reserved = priority.reservesNamespaces ? spaces : [];
  shard.reservations.add(
    priority,
    reserved.map((space) => space.namespaceId),
  );
  return priority;
}

/** Returns rows of which every change of these keys writes at least one. */
export function* rowsOfKeys(spaces: readonly Keyspace[], names: Iterable<Key>): Steps<KeyRangeSet> {
  const rows = new KeyRangeSet();
  for (const space of spaces) {
    yield* forEachInSteps(names, (name) => {
      const fields = space.hashFields(name);
      rows.put(space.header(name));
      rows.deleteRange(fields, keyAfterPrefix(fields));
      return fields.length;
    });
  }
  return rows;
}
