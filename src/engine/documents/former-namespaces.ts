/**
 * The change history is kept by path, and a path can pass to another namespace after a move or a
 * purge. A feed returns the changes of only one owner of its path: it omits those of former owners,
 * and ends when its own namespace leaves.
 */
import { baseNamespaceId } from "../../models/namespaces/databases.ts";
import type { NumberedChange } from "../../models/documents/changes.ts";

/** The state in which a feed was opened. */
export interface FeedOrigin {
  /** The number of the first change that was not stored yet. */
  readonly nextNumber: number;
  /** The namespace at the feed's path, if there was one. */
  readonly namespaceId: number | undefined;
  /** Ids from this one on are new. Their changes can reach a shard before their names do. */
  readonly nextNamespaceId: number;
}

/** `change` must be in the namespace at `path`, or rename a bucket into it. It may be a marker. */
export function isOfFormerNamespace(
  change: NumberedChange,
  path: string,
  origin: FeedOrigin,
): boolean {
  if (change.kind === "watch") return change.number < origin.nextNumber;
  const id = namespaceIdAt(path, change);
  if (id === undefined || id === origin.namespaceId) return false;
  return change.number < origin.nextNumber && baseNamespaceId(id) < origin.nextNamespaceId;
}

/** Whether a change that is not of a former namespace shows that the feed's namespace has left. */
export function showsDeparture(change: NumberedChange, path: string, origin: FeedOrigin): boolean {
  if (change.kind === "watch") return true;
  // In a history on another shard, the changes of a successor can overtake the marker.
  const id = baseNamespaceId(namespaceIdAt(path, change) ?? 0);
  return origin.namespaceId !== undefined && id >= origin.nextNamespaceId;
}

function namespaceIdAt(path: string, change: NumberedChange): number | undefined {
  return change.namespace === path ? change.namespaceId : change.toNamespaceId;
}
