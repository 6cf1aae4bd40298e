/**
 * Streams a query result of any length. The cursor is read only as fast as the client reads the
 * response.
 *
 *   JSON     {"documents":[ document "," … ]}   a failure in mid-stream aborts the connection
 *   NDJSON   document "\n" …                    a failure in mid-stream is a last line {"error": …}
 */
import { Readable } from "node:stream";
import { ExtendedJsonPrinter } from "../../../bson/extended-json.ts";
import type { JsonStyle } from "../../../bson/extended-json.ts";
import type { DocumentCursor } from "../../../engine/documents/documents-api.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import type { SchedulerClock } from "../../../ports/scheduler.ts";
import { toHttpError } from "../http-errors.ts";
import type { RouteResult } from "../route.ts";
import { jsonContentType } from "./document-response.ts";
import type { CallerDocumentAccess } from "./http-document-service.ts";

export const ndjsonContentType = "application/x-ndjson";

/** The maximum number of bytes sent in one step. A step always includes at least one document. */
const STEP_BYTES = 64 * 1024;
const STEP_DOCUMENTS = 1000;

export interface DocumentFormat {
  readonly isNdjson: boolean;
  readonly style: JsonStyle;
}

/**
 * Returns a response that streams all documents of a cursor. Rejects if the first batch fails, so
 * that an invalid query gets an error response instead of a broken stream.
 */
export async function streamDocuments(
  scope: CallerDocumentAccess,
  found: DocumentCursor,
  form: DocumentFormat,
): Promise<RouteResult> {
  const cursor = scope.documents.yieldingCursor(scope.context, found);
  const next = async (): Promise<readonly Buffer[]> => {
    return scope.settled(cursor.next(STEP_DOCUMENTS, STEP_BYTES));
  };
  let first: readonly Buffer[];
  try {
    first = await next();
  } catch (error) {
    cursor.close();
    throw error;
  }
  const steps = stepsOf(cursor, first, next);
  const body = Readable.from(
    form.isNdjson ? lines(steps, form, scope.clock) : list(steps, form, scope.clock),
    {
      objectMode: false,
    },
  );
  body.once("close", () => cursor.close());
  return {
    status: 200,
    body,
    contentType: form.isNdjson ? ndjsonContentType : jsonContentType,
    // Abort the connection, so that a partial response cannot be mistaken for a complete one.
    finish: () => body.destroy(),
  };
}

async function* stepsOf(
  cursor: DocumentCursor,
  first: readonly Buffer[],
  next: () => Promise<readonly Buffer[]>,
): AsyncGenerator<readonly Buffer[]> {
  yield first;
  while (!cursor.isExhausted) yield await next();
}

async function* list(
  steps: AsyncIterable<readonly Buffer[]>,
  { style }: DocumentFormat,
  clock: SchedulerClock,
): AsyncGenerator<string | Buffer> {
  let before = '{"documents":[';
  for await (const documents of steps) {
    if (documents.length === 0) continue;
    const printer = new ExtendedJsonPrinter(style);
    printer.add(before);
    await runInSlices(printer.addDocuments(documents), clock);
    before = ",";
    yield printer.finish();
  }
  yield before === "," ? "]}" : `${before}]}`;
}

async function* lines(
  steps: AsyncIterable<readonly Buffer[]>,
  { style }: DocumentFormat,
  clock: SchedulerClock,
): AsyncGenerator<string | Buffer> {
  try {
    for await (const documents of steps) {
      if (documents.length === 0) continue;
      const printer = new ExtendedJsonPrinter(style);
      await runInSlices(printer.addDocuments(documents, "\n"), clock);
      printer.add("\n");
      yield printer.finish();
    }
  } catch (thrown) {
    yield `${JSON.stringify(toHttpError(thrown).body)}\n`;
  }
}
