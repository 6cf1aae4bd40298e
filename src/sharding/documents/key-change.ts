/**
 * An update that changes a document's shard key, on the two shards of its transaction. The old
 * shard updates the document as usual, so that change streams and retries see an update. The
 * document then leaves that shard and arrives on the new one, which may be the same. The arrival
 * is checked like an insert (unique-ids.ts), which also brings the change event along.
 */
import { must } from "../../base/assert.ts";
import type { InsertRequest, MaybePromise } from "../../engine/documents/documents-api.ts";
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

export async function leave<T>(
  place: Place,
  update: () => MaybePromise<T>,
  locksDocument = false,
): Promise<Left<T>> {
  const { rekeying, locks } = place.buckets;
  const transaction = must(place.context.transaction);
  try {
    rekeying.set(transaction, {});
    const updated = update();
    const result = updated instanceof Promise ? await updated : updated;
    const { document } = must(rekeying.get(transaction));
    if (document === undefined) return { result };
    write(place, (writer) => writer.delete(document));
    const bucket = place.buckets.get(transaction, place.context, place.bucket);
    if (locksDocument) locks.tryLock(transaction, rowOf(bucket, document));
    return { result, document };
  } finally {
    rekeying.delete(transaction);
  }
}

export function arrive(place: Place, { documents, newIds }: InsertRequest): MaybePromise<void> {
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
