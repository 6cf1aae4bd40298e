/**
 * Reads a document and writes what a protocol derives from it, atomically. That is one operation,
 * or for a large document or large stored filters a statement of a transaction, which can pause.
 */
import { mongoCodeOf, mongoErrorCodes } from "../../mql/mql-error.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import { firstDocument } from "./document-cursor.ts";
import type { DocumentService } from "./document-service.ts";
import type {
  FindAndModifyRequest,
  FindAndModifyResult,
  FindRequest,
  MaybePromise,
} from "./documents-api.ts";
import { andThen } from "./maybe-promise.ts";

/** A transaction costs more than one operation and can conflict, so it is used from this size on. */
export const OWN_TRANSACTION_BYTES_MIN = 512 * 1024;

export interface FirstMatchChange<T> {
  readonly request: FindRequest;
  /** The size of the update in the client's request. */
  readonly updateBytes: number;
  readonly mayPause: boolean;
  /** It may be called again after a conflict. */
  readonly change: (
    context: SessionCallContext,
    found: Buffer | undefined,
    pauses: boolean,
  ) => MaybePromise<T>;
}

export function changeFirstMatch<T extends object>(
  documents: DocumentService,
  context: SessionCallContext,
  { request, updateBytes, mayPause, change }: FirstMatchChange<T>,
): MaybePromise<T> {
  const canSlice = mayPause && !context.isAtomic;
  const find = (own: SessionCallContext) =>
    firstDocument(documents.find(own, { ...request, limit: 1 }));
  const small = documents.atomically(context, request.bucket, (own) => {
    return andThen(find(own), (found): MaybePromise<T | undefined> => {
      const isLarge = (found?.length ?? 0) + updateBytes >= OWN_TRANSACTION_BYTES_MIN;
      const isSlow = canSlice && (isLarge || documents.hasLargeFilters(own, request.bucket));
      return isSlow ? undefined : change(own, found, false);
    });
  });
  return andThen(small, (result) => {
    if (result !== undefined) return result;
    return documents.atomicallyInSlices(context, request.bucket, (own, pauses) => {
      return andThen(find(own), (found) => change(own, found, pauses));
    });
  });
}

/** Works like changeFirstMatch() for a delete, which need not read the document beforehand. */
export function removeFirstMatch(
  documents: DocumentService,
  context: SessionCallContext,
  { request, mayPause }: { readonly request: FindAndModifyRequest; readonly mayPause: boolean },
): MaybePromise<FindAndModifyResult> {
  const canSlice = mayPause && !context.isAtomic;
  const slowDocumentBytes = canSlice ? OWN_TRANSACTION_BYTES_MIN : undefined;
  const small = documents.atomically<FindAndModifyResult | undefined>(
    context,
    request.bucket,
    (own) => {
      // A bucket on other shards is already in a transaction.
      if (!own.isAtomic)
        return documents.findAndModify(own, { ...request, pausesIfLarge: canSlice });
      try {
        return documents.findAndModify(own, { ...request, slowDocumentBytes });
      } catch (error) {
        if (canSlice && mongoCodeOf(error) === mongoErrorCodes.MaxTimeMSExpired) return undefined;
        throw error;
      }
    },
  );
  return andThen(small, (result) => {
    if (result !== undefined) return result;
    return documents.atomicallyInSlices(context, request.bucket, (own, pausesIfLarge) => {
      return documents.findAndModify(own, { ...request, pausesIfLarge });
    });
  });
}
