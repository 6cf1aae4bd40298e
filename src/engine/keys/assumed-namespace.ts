/**
 * What a path will mean once a transaction over several shards has changed the tree of namespaces.
 * The other shards do their part before that, so they are told, and the meta shard checks it.
 */
import { beingRemoved, missingNamespace } from "../../models/namespaces/namespace-error.ts";
import { namespaceState } from "../../models/namespaces/namespaces.ts";
import type { NamespaceState } from "../../models/namespaces/namespaces.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";

export interface AssumedNamespace {
  readonly name: string;
  readonly id: NamespaceState;
}

export function namespaceIn(view: ReadView, name: string): AssumedNamespace {
  return { name, id: namespaceState(view, name) };
}

/** Throws what a look into the tree will throw. */
export function liveNamespace(assumed: AssumedNamespace): SessionNamespace {
  if (assumed.id === "missing") throw missingNamespace(assumed.name);
  if (assumed.id === "removed") throw beingRemoved(assumed.name);
  return assumed as SessionNamespace;
}
