/**
 * The change history is kept by path, and a path can pass to another namespace after a move or a
 * purge. A feed that starts in the past must not return the changes of the path's former owners.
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

/** `change` must be in the namespace at `path`, or rename a bucket into it. */
export function isOfFormerNamespace(
  change: NumberedChange,
  path: string,
  origin: FeedOrigin,
): boolean {
  const id = change.namespace === path ? change.namespaceId : change.toNamespaceId;
  if (id === undefined || id === origin.namespaceId) return false;
  return change.number < origin.nextNumber && baseNamespaceId(id) < origin.nextNamespaceId;
}
