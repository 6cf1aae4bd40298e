/** The loop shared by stages that turn each input document into one output document. */
import type { MqlDocument } from "../mql-document.ts";
import { attempt, resumed, unfinished } from "../pauses.ts";
import type { Steps } from "../steps.ts";
import { isTurnAfter } from "./stage.ts";

/** Maps documents with pauses. `change` may be interrupted and called again; see pauses.ts. */
export function* eachDocument<D extends MqlDocument, R>(
  documents: Steps<D>,
  change: (document: D) => R,
): Steps<R> {
  for (const document of documents) {
    if (document === undefined || isTurnAfter(document)) yield undefined;
    if (document === undefined) continue;
    const result = attempt(change, document);
    yield result === unfinished ? yield* resumed(change, document) : result;
  }
}
