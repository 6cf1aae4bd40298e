/** The loop shared by stages that turn each input document into one output document. */
import type { MqlDocument } from "../mql-document.ts";
import { tryWithoutYielding, computeInSlices, unfinished } from "../pauses.ts";
import type { Steps } from "../steps.ts";
import { shouldYieldAfterDocument } from "./stage.ts";

/**
 * Maps documents while yielding to the event loop. `change` may be interrupted and called again;
 * see pauses.ts.
 */
export function* mapDocuments<D extends MqlDocument, R>(
  documents: Steps<D>,
  change: (document: D) => R,
): Steps<R> {
  for (const document of documents) {
    if (document === undefined || shouldYieldAfterDocument(document)) yield undefined;
    if (document === undefined) continue;
    const result = tryWithoutYielding(change, document);
    yield result === unfinished ? yield* computeInSlices(change, document) : result;
  }
}
