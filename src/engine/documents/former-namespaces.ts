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

export interface FeedPath {
  readonly name: string;
  readonly origin: FeedOrigin;
  /** Returns the id of the namespace that is at the path now. */
  owner(): number | undefined;
}

/** `change` must be in the namespace at `path`, or rename a bucket into it. It may be a marker. */
export function isOfFormerNamespace(change: NumberedChange, path: FeedPath): boolean {
  const { origin } = path;
  const wasStored = change.number < origin.nextNumber;
  if (change.kind === "watch" && wasStored) return true;
  const id = namespaceIdAt(path.name, change);
  if (id === undefined || id === origin.namespaceId) return false;
  // Another shard's outbox can deliver a former owner's changes after the feed has opened.
  const isKnownAsOther = wasStored || origin.namespaceId !== undefined;
  return isKnownAsOther && baseNamespaceId(id) < origin.nextNamespaceId;
}

/** Whether a change that is not of a former namespace shows that the feed's namespace has left. */
export function showsDeparture(change: NumberedChange, path: FeedPath): boolean {
  const { origin } = path;
  if (change.kind === "watch") return true;
  const id = namespaceIdAt(path.name, change);
  if (id === undefined) return false;
  // In a history on another shard, the changes of a successor can overtake the marker.
  if (origin.namespaceId !== undefined) return id !== origin.namespaceId;
  // The path was vacant. An old namespace that is not there now has left before the feed was opened,
  // or has come and gone since. Its changes may be neither returned nor omitted.
  return baseNamespaceId(id) < origin.nextNamespaceId && id !== path.owner();
}

function namespaceIdAt(path: string, change: NumberedChange): number | undefined {
  return change.namespace === path ? change.namespaceId : change.toNamespaceId;
}
