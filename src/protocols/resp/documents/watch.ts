/**
 * Implements BUCKET.WATCH bucket|* [AFTER token] [COUNT n] [TIMEOUT ms].
 *
 * The command waits for changes to one bucket or all buckets of the namespace. It replies with a
 * resume token and the changes in commit order. The next call continues with AFTER token. The list
 * is empty after a timeout, and TIMEOUT 0 does not wait.
 */
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { BsonDate } from "../../../bson/types.ts";
import type { ChangeFeed, DocumentChange } from "../../../engine/documents/documents-api.ts";
import { decodeDocumentInSteps, encodeAnyDocumentInSteps } from "../../../mql/large-values.ts";
import type { UnblockReason } from "../../clients.ts";
import { checkAccessAfterWait } from "../access.ts";
import type { RespClient } from "../command.ts";
import { argumentAt } from "../commands/arguments.ts";
import { clientUnblockedError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { ArgumentReader } from "../argument-reader.ts";
import { computeInSlices } from "../sliced-commands.ts";
import { runTranslatingBucketErrors } from "./bucket-errors.ts";
import { formatDocuments, writeFormattedArray } from "./document-forms.ts";
import type { FormattedValue } from "./document-forms.ts";
import { documentServiceOf, openBucket } from "./open-bucket.ts";

const COUNT = 100;
const COUNT_MAX = 10_000;
/** The maximum timeout, which is the longest delay that a timer supports. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1;

export async function handleWatchBucket(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): Promise<void> {
  const options = new ArgumentReader(args.slice(1)).options(["AFTER", "COUNT", "TIMEOUT"]);
  const after = options.text("AFTER");
  const count = Math.min(options.integer("COUNT") || COUNT, COUNT_MAX);
  const timeoutMs = Math.min(options.integer("TIMEOUT") ?? TIMEOUT_MS_MAX, TIMEOUT_MS_MAX);
  const argument = argumentAt(args, 0);
  const isAll = argument.toString("latin1") === "*";
  const bucket = isAll ? undefined : openBucket(client, argument).name;
  const { context } = client.session;
  await context.settled();
  const feed = await runTranslatingBucketErrors(bucket ?? "*", () => {
    return documentServiceOf(client).openFeed(context, { bucket, after });
  });
  let ended: UnblockReason | undefined;
  client.cancelWait = (why) => {
    ended = why;
    feed.close();
  };
  try {
    if (context.isAbandoned) return;
    const changes = await changesOf(feed, { count, timeoutMs, isEnded: () => ended !== undefined });
    if (ended === "error") throw clientUnblockedError();
    const { token } = feed;
    client.cancelWait = undefined;
    const texts = await computeInSlices(client, formatChanges(client, changes));
    checkAccessAfterWait(client, args);
    writeChanges(reply, token, texts);
  } finally {
    client.cancelWait = undefined;
    feed.close();
  }
}

async function changesOf(
  feed: ChangeFeed,
  wanted: {
    readonly count: number;
    readonly timeoutMs: number;
    readonly isEnded: () => boolean;
  },
): Promise<readonly DocumentChange[]> {
  try {
    return await feed.next(wanted.count, wanted.timeoutMs);
  } catch (error) {
    // Cancelling the wait closes the feed, which makes next() reject. Report no changes in that
    // case.
    if (wanted.isEnded()) return [];
    throw error;
  }
}

function* formatChanges(
  { attributes }: RespClient,
  changes: readonly DocumentChange[],
): Steps<readonly FormattedValue[]> {
  const meter = new StepMeter();
  const documents: Buffer[] = [];
  for (const change of changes) {
    const document = yield* encodeAnyDocumentInSteps(yield* documentOf(change));
    documents.push(document);
    if (meter.add(document.length)) yield;
  }
  return yield* formatDocuments(attributes, documents);
}

function writeChanges(reply: ReplyWriter, token: string, texts: readonly FormattedValue[]): void {
  if (reply.version === 2) {
    reply.array(2);
    reply.text(token);
  } else {
    reply.map(2);
    reply.text("token");
    reply.text(token);
    reply.text("changes");
  }
  writeFormattedArray(reply, texts);
}

function* documentOf(change: DocumentChange): Steps<BsonDocument> {
  const { kind, bucket, id, document, description, time, to } = change;
  const fields = new Map<string, BsonValue>([
    ["operation", kind],
    ["bucket", bucket],
    ["time", new BsonDate(time)],
  ]);
  if (id !== undefined) fields.set("id", id);
  if (document !== undefined) fields.set("document", yield* decodeDocumentInSteps(document));
  if (description !== undefined) {
    fields.set("updated", description.updatedFields);
    fields.set("removed", description.removedFields);
  }
  if (to !== undefined) fields.set("to", to.bucket);
  return fields;
}
