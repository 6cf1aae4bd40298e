/**
 * Tracks the collection that a cursor reads. As in MongoDB, the cursor fails when the collection is
 * dropped or renamed.
 */
import type { BucketInfo } from "../../../engine/documents/documents-api.ts";
import type { DocumentService } from "../../../engine/documents/document-service.ts";
import { viewDefinitionOf } from "../../../engine/documents/view-definition.ts";
import type { SessionCallContext } from "../../../engine/sessions/call-context.ts";
import { mqlError } from "../../../mql/mql-error.ts";

export type CollectionIdentity = Pick<BucketInfo, "name" | "uuid">;

/**
 * Looks up a collection, resolving a view to its underlying collection. Returns undefined if it
 * does not exist.
 */
export function resolveCollection(
  documents: DocumentService,
  context: SessionCallContext,
  name: string,
): CollectionIdentity | undefined {
  const info = documents.findBucket(context, name);
  const view = info && viewDefinitionOf(info.options);
  return view === undefined ? info : resolveCollection(documents, context, view.viewOn);
}

/** Throws QueryPlanKilled if the collection was dropped or renamed. */
export function checkCollectionExists(
  documents: DocumentService,
  context: SessionCallContext,
  { name, uuid }: CollectionIdentity,
): void {
  const isIt = (info: BucketInfo | undefined): boolean => {
    return info !== undefined && !info.isRemoved && info.uuid.equals(uuid);
  };
  if (isIt(documents.findBucket(context, name))) return;
  const renamed = documents.listBuckets(context).find(isIt);
  const database = context.namespaceName;
  const what = renamed && `renamed from '${database}.${name}' to '${database}.${renamed.name}'`;
  const shown = uuid.toString("hex").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  throw mqlError("QueryPlanKilled", `collection ${what ?? "dropped"}. UUID ${shown}`);
}
