/** Implements the $changeStream stage: parses its options and opens a change feed. */
import { isDocument, Timestamp } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import type { AggregateRequest, MaybePromise } from "../../../engine/documents/documents-api.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import { notSupportedOnViewError } from "../../../engine/documents/view-definition.ts";
import { topLevelValue } from "../../../mql/mql-document.ts";
import { invalidEnumValueError, mqlError } from "../../../mql/mql-error.ts";
import { timestampToMs } from "../cluster-time.ts";
import type { CommandCall } from "../command.ts";
import type { CursorBatchSource } from "../cursors/batch-source.ts";
import { ChangeStream, checkChangeStreamStages } from "../cursors/change-stream.ts";
import type { ChangeEventOptions } from "../cursors/change-stream.ts";
import { FieldReader } from "../request/fields.ts";
import { isViewInfo } from "../view-options.ts";
import { runStagesAfterFirst } from "./remaining-stages.ts";

/** How long getMore waits for changes if the client sets no maxTimeMS. */
export const CHANGE_STREAM_WAIT_MS = 1000;

const options = [
  "fullDocument",
  "fullDocumentBeforeChange",
  "resumeAfter",
  "startAfter",
  "startAtOperationTime",
  "allChangesForCluster",
  "showExpandedEvents",
] as const;

export function openChangeStream(
  call: CommandCall,
  request: AggregateRequest,
  argument: BsonValue,
): MaybePromise<CursorBatchSource> {
  const { context, args } = call;
  const { clock, documents } = call.client.server;
  if (!isDocument(argument)) {
    throw mqlError(50808, "$changeStream stage expects a document as argument");
  }
  const fields = FieldReader.of("$changeStream", argument);
  for (const name of argument.keys()) fields.checkName(name, options);
  const stages = request.pipeline.slice(1);
  checkChangeStreamStages(stages);
  const isEverywhere = fields.flag("allChangesForCluster");
  if (isEverywhere === true && (args.database !== "admin" || request.bucket !== "")) {
    const text = "A $changeStream with 'allChangesForCluster: true' may only be opened on the";
    throw mqlError("InvalidOptions", `${text} 'admin' database, and with no collection name`);
  }
  const info = request.bucket === "" ? undefined : documents.findBucket(context, request.bucket);
  if (info !== undefined && isViewInfo(info))
    throw notSupportedOnViewError(`${args.database}.${request.bucket}`);
  const shown = { ...readFullDocumentModes(fields), hasImages: prePostImagesChecker(call) };
  const opened = documents.openFeed(context, {
    bucket: request.bucket === "" ? undefined : request.bucket,
    isEverywhere,
    after: resumeToken(fields),
    from: startTime(fields),
    // Include writes that are still in progress: a driver may send a write before it opens a stream
    // that the application requested earlier.
    includesPending: true,
    showsDefinitions: shown.isExpanded,
  });
  const transform = (events: readonly BsonDocument[]) => transformEvents(call, events, request);
  return andThen(opened, (feed) => new ChangeStream({ feed, clock, shown, transform }));
}

/** Runs change events through the stages that follow $changeStream. */
async function transformEvents(
  call: CommandCall,
  events: readonly BsonDocument[],
  request: AggregateRequest,
): Promise<CursorBatchSource> {
  const source = await runStagesAfterFirst(call, events, request);
  if (request.pipeline.length === 1) return source;
  return {
    async next(count) {
      const batch = await source.next(count);
      checkTokens(batch.documents, events);
      return batch;
    },
    close: () => source.close(),
  };
}

/** Throws if the pipeline has changed an event's _id, which is its resume token. */
function checkTokens(documents: readonly Buffer[], events: readonly BsonDocument[]): void {
  const tokens = new Set(events.map((event) => tokenIn(event.get("_id"))));
  for (const document of documents) {
    const id = topLevelValue(document, "_id");
    if (tokens.has(tokenIn(id))) continue;
    const text =
      "Encountered an event whose _id field, which contains the resume token, was modified by " +
      "the pipeline. Modifying the _id field of an event makes it impossible to resume the " +
      "stream from that point. Only transformations that retain the unmodified _id field are " +
      "allowed.";
    const details = { errorLabels: ["NonResumableChangeStreamError"] };
    throw mqlError("ChangeStreamFatalError", text, { details });
  }
}

function tokenIn(id: BsonValue | undefined): BsonValue | undefined {
  return isDocument(id) && id.size === 1 ? id.get("_data") : undefined;
}

/**
 * Returns a function that checks whether a collection currently has pre- and post-images enabled.
 */
function prePostImagesChecker({ client }: CommandCall): ChangeEventOptions["hasImages"] {
  const { documents, engine } = client.server;
  const { context } = engine.openSession();
  return ({ namespace, bucket }) => {
    const images = documents
      .findBucket(context.inNamespace(namespace), bucket)
      ?.options.others?.get("changeStreamPreAndPostImages");
    return isDocument(images) && images.get("enabled") === true;
  };
}

function resumeToken(fields: FieldReader): string | undefined {
  const resumeAfter = fields.document("resumeAfter");
  const startAfter = fields.document("startAfter");
  if (resumeAfter !== undefined && startAfter !== undefined) {
    const text = "Do not specify both 'resumeAfter' and 'startAfter' in a $changeStream stage";
    throw mqlError(50674, text);
  }
  const given = resumeAfter ?? startAfter;
  if (given === undefined) return undefined;
  const token = given.get("_data");
  if (typeof token === "string") return token;
  throw mqlError("InvalidResumeToken", "A resume token must be {_data: a string}");
}

function startTime(fields: FieldReader): number | undefined {
  const time = fields.value("startAtOperationTime");
  if (time === undefined) return undefined;
  if (time instanceof Timestamp) return timestampToMs(time);
  const text = "BSON field '$changeStream.startAtOperationTime' must be of the type 'timestamp'";
  throw mqlError("TypeMismatch", text);
}

const documentModes = ["default", "updateLookup", "whenAvailable", "required"] as const;
const beforeModes = ["off", "whenAvailable", "required"] as const;

function readFullDocumentModes(fields: FieldReader): Omit<ChangeEventOptions, "hasImages"> {
  return {
    ofUpdates: readEnumOption(fields, "fullDocument", documentModes),
    before: readEnumOption(fields, "fullDocumentBeforeChange", beforeModes),
    isExpanded: fields.flag("showExpandedEvents") === true,
  };
}

function readEnumOption<T extends string>(
  fields: FieldReader,
  name: string,
  modes: readonly [T, ...T[]],
): T {
  const text = fields.text(name) ?? modes[0];
  const mode = modes.find((each) => each === text);
  if (mode !== undefined) return mode;
  throw invalidEnumValueError(`$changeStream.${name}`, text);
}
