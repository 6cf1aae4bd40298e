/**
 * The namespace that a path will resolve to after a cross-shard transaction has changed the
 * namespace tree. Other shards run their part before that change, so they are given the expected
 * result, and the meta shard verifies it.
 */
import {
  namespaceBeingRemovedError,
  noSuchNamespaceErrorWithHint,
} from "../../models/namespaces/namespace-error.ts";
import { lookUpNamespace } from "../../models/namespaces/namespaces.ts";
import type { NamespaceLookupResult } from "../../models/namespaces/namespaces.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";

export interface ExpectedNamespaceResolution {
  readonly name: string;
  readonly id: NamespaceLookupResult;
}

export function readExpectedNamespace(view: ReadView, name: string): ExpectedNamespaceResolution {
  return { name, id: lookUpNamespace(view, name) };
}

/** Returns the namespace, or throws the error that a real lookup would throw. */
export function requireLiveNamespace(assumed: ExpectedNamespaceResolution): SessionNamespace {
  if (assumed.id === "missing") throw noSuchNamespaceErrorWithHint(assumed.name);
  if (assumed.id === "removed") throw namespaceBeingRemovedError(assumed.name);
  return assumed as SessionNamespace;
}
