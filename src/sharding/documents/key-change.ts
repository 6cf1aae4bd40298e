/**
 * An update that changes a document's shard key, on the two shards of its transaction. The old
 * shard updates the document as usual, so that change streams and retries see an update. The
 * document then leaves that shard and arrives on the new one, which may be the same.
 */
import { must } from "../../base/assert.ts";
import type { InsertRequest, MaybePromise } from "../../engine/documents/documents-api.ts";
import type { Session } from "../../engine/sessions/session.ts";
import type { BucketWriter } from "../../models/documents/bucket-writer.ts";
import type { DocumentsHost } from "./documents-host.ts";

export interface Left<Result> {
  readonly result: Result;
  /** Undefined: no document was changed. */
  readonly document?: Buffer | undefined;
}

interface Place extends Pick<DocumentsHost["parts"], "buckets"> {
  readonly session: Session;
  readonly bucket: string;
}

export async function leave<T>(place: Place, update: () => MaybePromise<T>): Promise<Left<T>> {
  const [{ rekeying }, transaction] = [place.buckets, must(place.session.transaction)];
  try {
    rekeying.set(transaction, {});
    const result = await update();
    const { document } = must(rekeying.get(transaction));
    if (document !== undefined) write(place, (writer) => writer.delete(document));
    return { result, document };
  } finally {
    rekeying.delete(transaction);
  }
}

export function arrive(place: Place, { documents }: InsertRequest): void {
  write(place, (writer) => documents.forEach((document) => writer.insert(document)));
}

function write({ buckets, session, bucket }: Place, work: (writer: BucketWriter) => void): void {
  session.write((tx) => {
    const target = { namespace: session.namespace, bucket: buckets.get(tx, session, bucket) };
    buckets.write(tx, { ...target, skipsValidator: true, isMove: true }, work);
  });
}
