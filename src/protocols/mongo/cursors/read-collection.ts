/** The collection that a cursor reads. As in MongoDB, the cursor ends when it loses its name. */
import type { BucketInfo } from "../../../engine/documents/documents-api.ts";
import type { Documents } from "../../../engine/documents/documents.ts";
import { viewOf } from "../../../engine/documents/view-definition.ts";
import type { Session } from "../../../engine/sessions/session.ts";
import { mqlError } from "../../../mql/mql-error.ts";

export type ReadCollection = Pick<BucketInfo, "name" | "uuid">;

/** For a view, the one that has its documents. Undefined: there is none. */
export function readCollection(
  documents: Documents,
  session: Session,
  name: string,
): ReadCollection | undefined {
  const info = documents.findBucket(session, name);
  const view = info && viewOf(info.options);
  return view === undefined ? info : readCollection(documents, session, view.viewOn);
}

/** Throws QueryPlanKilled if it was dropped or renamed. */
export function checkCollection(
  documents: Documents,
  session: Session,
  { name, uuid }: ReadCollection,
): void {
  const isIt = (info: BucketInfo | undefined): boolean => {
    return info !== undefined && !info.isRemoved && info.uuid.equals(uuid);
  };
  if (isIt(documents.findBucket(session, name))) return;
  const renamed = documents.listBuckets(session).find(isIt);
  const database = session.namespaceName;
  const what = renamed && `renamed from '${database}.${name}' to '${database}.${renamed.name}'`;
  const shown = uuid.toString("hex").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  throw mqlError("QueryPlanKilled", `collection ${what ?? "dropped"}. UUID ${shown}`);
}
