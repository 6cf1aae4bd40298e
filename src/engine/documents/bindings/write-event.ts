/** Performs the insert or update that a binding defines for an event. */
import { CronosError } from "../../../base/errors.ts";
import { encodeDocument } from "../../../bson/write.ts";
import type { TopicBucketBinding } from "../../../models/documents/bindings.ts";
import type { DecodedEvent } from "../../../models/events/messages/stored-event.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { SessionCallContext } from "../../sessions/call-context.ts";
import { OWN_TRANSACTION_BYTES_MIN } from "../change-first-match.ts";
import type { MaybePromise } from "../documents-api.ts";
import type { DocumentService } from "../document-service.ts";
import {
  buildEventVariable,
  substituteEventIntoFilter,
  parsePayloadDocument,
  substituteEventIntoUpdate,
  createEventValueLookup,
} from "./event-values.ts";

/**
 * Writes an event in the session's current operation or transaction, and throws if the write fails.
 * In an operation, an update that scans for too long throws MaxTimeMSExpired. With `pausesIfLarge`,
 * so does the write of a large event or document, which can pause in a transaction.
 */
export type EventToBucketWriter = (
  context: SessionCallContext,
  event: DecodedEvent,
  pausesIfLarge: boolean,
) => MaybePromise<unknown>;

/** The time limit in an atomic operation, which blocks all other requests. */
const OPERATION_MS_MAX = 20;
/** The time limit in an interactive transaction, which yields to other requests. */
const TRANSACTION_MS_MAX = 10_000;

export interface EventWriterDependencies {
  readonly documents: Pick<DocumentService, "insert" | "update">;
  /** Returns undefined if the namespace no longer exists. */
  readonly namespaceName: (id: number) => string | undefined;
}

export function createEventToBucketWriter(
  { documents, namespaceName }: EventWriterDependencies,
  { target, update: bound }: TopicBucketBinding,
): EventToBucketWriter {
  const { bucket } = target;
  return (outer, event, pausesIfLarge) => {
    const namespace = namespaceName(target.namespaceId);
    if (namespace === undefined) {
      throw new CronosError("NOT_FOUND", `Namespace of bucket ${bucket} does not exist any more`);
    }
    const context = outer.inNamespace(namespace);
    if (pausesIfLarge && context.isAtomic && event.payload.length >= OWN_TRANSACTION_BYTES_MIN)
      throw mqlError("MaxTimeMSExpired", "operation exceeded time limit");
    if (bound === undefined) {
      const document = encodeDocument(parsePayloadDocument(event));
      return documents.insert(context, {
        bucket,
        documents: [document],
        isAtomic: true,
        pausesIfLarge,
      });
    }
    const variable = buildEventVariable(event);
    const values = createEventValueLookup(variable);
    return documents.update(context, {
      bucket,
      filter: substituteEventIntoFilter(bound.filter, values),
      update: substituteEventIntoUpdate(bound.update, values),
      isMulti: bound.isMulti,
      isUpsert: bound.isUpsert,
      let: new Map([["event", variable]]),
      pausesIfLarge,
      slowDocumentBytes: pausesIfLarge ? OWN_TRANSACTION_BYTES_MIN : undefined,
      maxTimeMs: context.isAtomic ? OPERATION_MS_MAX : TRANSACTION_MS_MAX,
    });
  };
}
