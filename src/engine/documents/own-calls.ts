/** The calls on the documents that this shard has. */
import { figuresOf } from "../../models/documents/figures.ts";
import { entriesHead, rangeOf } from "../../models/documents/rows.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { Session } from "../sessions/session.ts";
import { aggregate, distinctResults, scanDocuments } from "./aggregate-documents.ts";
import { noBucket } from "./buckets.ts";
import type { DocumentCalls } from "./document-calls.ts";
import type { BucketStats, FindRequest, MaybePromise, ModifyRequest } from "./documents-api.ts";
import { explain } from "./explain.ts";
import { findVectors } from "./find-vectors.ts";
import type { VectorParts } from "./find-vectors.ts";
import { IndexChanges } from "./index-changes.ts";
import { fillIndexes } from "./index-definitions.ts";
import type { IndexRebuilds } from "./index-rebuilds.ts";
import { insertDocuments } from "./insert-documents.ts";
import { checkDocuments, countDocuments, distinctValues, findDocuments } from "./read-documents.ts";
import { SlowValues } from "./slow-values.ts";
import { deleteDocuments, findAndModify, updateDocuments } from "./update-documents.ts";
import type { UpdateParts } from "./update-documents.ts";

/** Entries that are read to estimate the size of an index. */
const SAMPLE_ENTRIES = 100;

type Parts = VectorParts & UpdateParts;

export function ownCalls(parts: Parts, rebuilds: IndexRebuilds): DocumentCalls {
  const indexChanges = new IndexChanges(parts);
  const update = pausing(parts, updateDocuments);
  const modify = pausing(parts, findAndModify);
  return {
    stats: (session, { bucket }) => statsOf(parts, session, bucket),
    check: (session, { bucket, maxTimeMs }) => {
      return checkDocuments(parts, session, { bucket, maxTimeMs });
    },
    insert: (session, request) => {
      const write = { bucket: request.bucket, isWhole: request.isAtomic === true };
      return rebuilds.guard(session, write, () => insertDocuments(parts, session, request));
    },
    find: pausing(parts, findDocuments),
    scan: (session, request) => scanDocuments(parts, session, request),
    aggregate: pausing(parts, aggregate),
    count: (session, request) => countDocuments(parts, session, request),
    distinct: (session, request) => distinctValues(parts, session, request),
    distinctResults: pausing(parts, distinctResults),
    update: (session, request) => {
      const { bucket, maxTimeMs, isMulti } = request;
      const write = { bucket, maxTimeMs, isWhole: !isMulti };
      return rebuilds.guard(session, write, () => update(session, request));
    },
    delete: pausing(parts, deleteDocuments),
    findAndModify: (session, request) => {
      const [{ bucket, maxTimeMs }, single] = [request, { ...request, isMulti: false }];
      const write = { bucket, maxTimeMs, isWhole: true };
      return rebuilds.guard(session, write, () => modify(session, single));
    },
    explain: (session, request) => explain(parts, session, request),
    searchVectors: (session, request) => findVectors(parts, session, request),
    fillIndexes: (session, request) => fillIndexes(parts, session, request),
    changeIndex: (session, request) => indexChanges.change(session, request.bucket, request),
  };
}

type Pausable = FindRequest & Partial<Pick<ModifyRequest, "isUpsert" | "isMulti">>;

/** Runs a request, again if it has to compute a slow value first: see slow-values.ts. */
function pausing<Request extends Pausable, T>(
  parts: Parts,
  run: (parts: Parts, session: Session, request: Request) => MaybePromise<T>,
): (session: Session, request: Request) => MaybePromise<T> {
  return (session, request) => {
    const { isUpsert = false, isMulti, projection } = request;
    const isProjectedWrite = isMulti !== undefined && projection !== undefined;
    const hasAny = request.let !== undefined || isUpsert || isProjectedWrite;
    if (!hasAny || session.isAtomic) return run(parts, session, request);
    const slowValues = new SlowValues(parts);
    const deadline = parts.buckets.locks.deadlineOf(request.maxTimeMs);
    return slowValues.run(session, () => run({ ...parts, slowValues }, session, request), deadline);
  };
}

function statsOf({ buckets }: Parts, session: Session, name: string): BucketStats {
  const view = session.view();
  const namespace = buckets.namespaceOf(session);
  const bucket = namespace && buckets.findAny(view, namespace, name);
  if (bucket === undefined) throw noBucket(`${session.namespaceName}.${name}`);
  const { documents, bytes } = figuresOf(view, bucket.id);
  const indexes = bucket.indexes.map((index) => ({
    name: index.name,
    bytes: Math.round(documents * averageEntry(view, index.id)),
  }));
  return { documents, bytes, indexes };
}

/** Bytes of an entry of the index, for each document that has one. */
function averageEntry(view: ReadView, indexId: number): number {
  const { start, end } = rangeOf(entriesHead(indexId));
  let [count, bytes] = [0, 0];
  for (const [row, value] of view.range(start, end, { limit: SAMPLE_ENTRIES })) {
    count++;
    bytes += row.length + value.length;
  }
  return count === 0 ? 0 : bytes / count;
}
