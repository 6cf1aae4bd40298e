/**
 * An update that changes a document's shard key, on the two shards of its transaction. The old
 * shard updates the document as usual, so that change streams and retries see an update. The
 * document then leaves that shard and arrives on the new one, which may be the same. The arrival
 * is checked like an insert (unique-ids.ts), which also brings the change event along.
 */
import { assert, must } from "../../base/assert.ts";
import type {
  InsertRequest,
  KeyChange,
  MaybePromise,
} from "../../engine/documents/documents-api.ts";
import { afterwards } from "../../engine/documents/soon.ts";
import type { CallContext } from "../../engine/sessions/call-context.ts";
import { rowOf } from "../../models/documents/bucket-writer.ts";
import type { BucketWriter } from "../../models/documents/bucket-writer.ts";
import type { DocumentsHost } from "./documents-host.ts";

export interface Left<Result> {
  readonly result: Result;
  /** Undefined: no document was changed. */
  readonly document?: Buffer | undefined;
}

interface Place extends Pick<DocumentsHost["parts"], "buckets"> {
  readonly context: CallContext;
  readonly bucket: string;
}

export function leave<T>(
  place: Place,
  update: (keyChange: KeyChange) => MaybePromise<T>,
  locksDocument = false,
): MaybePromise<Left<T>> {
  const { buckets, context } = place;
  const transaction = must(context.transaction, "A key must change in a transaction");
  const keyChange: KeyChange = {};
  return afterwards(update(keyChange), (result) => {
    const { document } = keyChange;
    if (document === undefined) return { result };
    write(place, (writer) => writer.delete(document));
    const bucket = buckets.get(transaction, context, place.bucket);
    if (locksDocument) buckets.locks.tryLock(transaction, rowOf(bucket, document));
    return { result, document };
  });
}

export function arrive(place: Place, { documents, newIds }: InsertRequest): MaybePromise<void> {
  assert(place.context.transaction !== undefined, "A document must arrive in a transaction");
  const insert = (writer: BucketWriter): void => {
    for (const document of documents) {
      writer.insert(document);
      newIds?.check(document, false);
    }
  };
  return place.buckets.locks.retrying(() => write(place, insert));
}

function write({ buckets, context, bucket }: Place, work: (writer: BucketWriter) => void): void {
  context.write((tx) => {
    const target = { namespace: context.namespace, bucket: buckets.get(tx, context, bucket) };
    buckets.write(tx, { ...target, skipsValidator: true, isMove: true }, work);
  });
}
