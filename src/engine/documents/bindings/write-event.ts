/** Writes the document of an event, as its binding says. */
import { CronosError } from "../../../base/errors.ts";
import { encodeDocument } from "../../../bson/write.ts";
import type { Binding } from "../../../models/documents/bindings.ts";
import type { DecodedEvent } from "../../../models/events/messages/stored-event.ts";
import type { CallContext } from "../../sessions/call-context.ts";
import type { MaybePromise } from "../documents-api.ts";
import type { Documents } from "../documents.ts";
import { eventVariable, filterFor, payloadDocument, updateFor, valuesOf } from "./event-values.ts";

/**
 * Runs in the operation or the transaction of the session. Throws why nothing can be written; in an
 * operation also MaxTimeMSExpired, if an update looks too long for its documents.
 */
export type WriteEvent = (context: CallContext, event: DecodedEvent) => MaybePromise<unknown>;

/** An operation holds up everybody else. */
const OPERATION_MS_MAX = 20;
/** In a transaction others have their turns. */
const TRANSACTION_MS_MAX = 10_000;

export interface WriterParts {
  readonly documents: Pick<Documents, "insert" | "update">;
  /** Undefined: it does not exist any more. */
  readonly namespaceName: (id: number) => string | undefined;
}

export function eventWriter(
  { documents, namespaceName }: WriterParts,
  { target, update: bound }: Binding,
): WriteEvent {
  const { bucket } = target;
  return (outer, event) => {
    const namespace = namespaceName(target.namespaceId);
    if (namespace === undefined) {
      throw new CronosError("NOT_FOUND", `Namespace of bucket ${bucket} does not exist any more`);
    }
    const context = outer.inNamespace(namespace);
    if (bound === undefined) {
      const document = encodeDocument(payloadDocument(event));
      return documents.insert(context, { bucket, documents: [document], isAtomic: true });
    }
    const variable = eventVariable(event);
    const values = valuesOf(variable);
    return documents.update(context, {
      bucket,
      filter: filterFor(bound.filter, values),
      update: updateFor(bound.update, values),
      isMulti: bound.isMulti,
      isUpsert: bound.isUpsert,
      let: new Map([["event", variable]]),
      maxTimeMs: context.isAtomic ? OPERATION_MS_MAX : TRANSACTION_MS_MAX,
    });
  };
}
