/** Implements BUCKET.CREATE, DIVIDE, LIST, LOCATE, REMOVE, PURGE and INSERT. */
import { must } from "../../../base/assert.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import type { MaybePromise } from "../../../engine/documents/documents-api.ts";
import { hashedKeyPattern } from "../../../models/documents/placement.ts";
import { waitUntilWritesAllowed } from "../command-writes.ts";
import type { RespClient } from "../command.ts";
import { argumentAt, upperCaseArgumentAt } from "../commands/arguments.ts";
import { listAdvertisedNodes } from "../advertised-nodes.ts";
import { notAnIntegerError, ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { arrayReply, computeInSlices, valueReply, writeReply } from "../sliced-commands.ts";
import { runTranslatingBucketErrors, noSuchBucketError } from "./bucket-errors.ts";
import {
  parseCollationOption,
  duplicateArgumentError,
  optionValueError,
  unknownArgumentError,
} from "./bucket-query-options.ts";
import { isBson, writeDocumentIdReply, parseDocumentsToInsert } from "./document-forms.ts";
import { parseIndexSchema } from "./index-schema.ts";
import type { RequestedIndex } from "./index-schema.ts";
import { documentServiceOf, findBucket, parseBucketName, openBucket } from "./open-bucket.ts";
import { andThen, expectSync } from "../../../engine/documents/maybe-promise.ts";

/** The only shard id that the SHARDS option accepts, because the server places buckets itself. */
const SHARD = 0;

interface NewBucket {
  readonly collation?: BsonDocument | undefined;
  readonly indexes: readonly RequestedIndex[];
  readonly isOptional: boolean;
}

const createWords: ReadonlySet<string> = new Set([
  "SHARDS",
  "INDEXES",
  "COLLATION",
  "IF-NOT-EXISTS",
]);

function parseCreateOptions(args: readonly Buffer[]): NewBucket {
  const seen = new Set<string>();
  let collation: BsonDocument | undefined;
  let schema: Buffer | undefined;
  for (let at = 1; at < args.length; at++) {
    const word = upperCaseArgumentAt(args, at);
    if (!createWords.has(word)) throw unknownArgumentError(word);
    if (seen.has(word)) throw duplicateArgumentError(word);
    seen.add(word);
    if (word === "SHARDS") at = afterShards(args, at + 1) - 1;
    else if (word === "COLLATION") collation = parseCollationOption(args[++at]);
    else if (word === "INDEXES") {
      schema = args[++at];
      if (schema === undefined) throw optionValueError(word, "an index specification");
    }
  }
  return {
    collation,
    indexes: schema === undefined ? [] : parseIndexSchema(schema, collation),
    isOptional: seen.has("IF-NOT-EXISTS"),
  };
}

/** Validates the shard ids starting at `args[from]`, and returns the index after the last id. */
function afterShards(args: readonly Buffer[], from: number): number {
  let at = from;
  for (; at < args.length && !createWords.has(upperCaseArgumentAt(args, at)); at++) {
    const text = argumentAt(args, at).toString("latin1");
    if (!/^-?\d{1,10}$/.test(text)) throw notAnIntegerError();
    if (Number(text) === SHARD) continue;
    throw new ReplyError(`ERR No route found for Bucket shard: ${Number(text)}`);
  }
  if (at === from) throw optionValueError("SHARDS", "one or more shard ids");
  return at;
}

export function handleCreateBucket(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void {
  const { collation, indexes, isOptional } = parseCreateOptions(args);
  const name = parseBucketName(argumentAt(args, 0));
  const { context } = client.session;
  const documents = documentServiceOf(client);
  if (findBucket(client, name) !== undefined) {
    if (!isOptional) throw new ReplyError(`BUCKETALREADYEXISTS Bucket already exists: ${name}`);
    reply.ok();
    return;
  }
  const define = (): void => {
    documents.createBucket(context, name, { collation });
    if (indexes.length > 0) expectSync(documents.beginIndexes(context, name, indexes));
  };
  runTranslatingBucketErrors(name, () =>
    documents.creating(context, name, () => context.atomically(define)),
  );
  reply.ok();
}

export function handleDivideBucket(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): Promise<void> {
  const { name, documents } = openBucket(client, argumentAt(args, 0));
  const key = hashedKeyPattern(args.length === 1 ? ["_id"] : args.slice(1).map(String));
  return documents.divide(client.session.context, name, key).then(() => reply.ok());
}

export function handleListBuckets(
  client: RespClient,
  _args: readonly Buffer[],
  reply: ReplyWriter,
): MaybePromise<void> {
  const { session } = client;
  const documents = documentServiceOf(client);
  const buckets = client.isInForwardedExec
    ? documents.listBuckets(session.context)
    : documents.listBucketsInSlices(session.context);
  const answer = andThen(buckets, (all) =>
    valueReply(all.filter(({ isRemoved }) => !isRemoved).map(({ name }) => name)),
  );
  return writeReply(session, reply, answer);
}

/** Replies with the number of each shard of the bucket, and the nodes that accept its commands. */
export function handleLocateBucket(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void {
  const { layout } = must(findBucket(client, openBucket(client, argumentAt(args, 0)).name));
  const [leader, ...others] = listAdvertisedNodes(client).map(
    ({ host, port }) => `${host}:${port}`,
  );
  reply.value(layout.shards.flatMap((shard) => [shard, leader ?? "", others]));
}

export function handleRemoveBucket(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void {
  const { name, documents } = openBucket(client, argumentAt(args, 0));
  runTranslatingBucketErrors(name, () => documents.removeBucket(client.session.context, name));
  reply.ok();
}

export function handlePurgeBucket(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void {
  const name = parseBucketName(argumentAt(args, 0));
  const documents = documentServiceOf(client);
  const found = documents.findBucket(client.session.context, name);
  if (found === undefined) throw noSuchBucketError(name);
  if (!found.isRemoved) throw new ReplyError(`ERR Bucket '${name}' is not removed`);
  runTranslatingBucketErrors(name, () => documents.purgeBucket(client.session.context, name));
  reply.ok();
}

/** Returns a helpful error if the argument where DOCS belongs looks like a document. */
function withoutDocs(argument: Buffer): ReplyError | undefined {
  if (!isBson(argument) && !/^\s*[[{]/.test(argument.toString("latin1"))) return undefined;
  return new ReplyError("ERR DOCS is missing: BUCKET.INSERT bucket DOCS document [document …]");
}

/** Inserts documents, and creates the bucket if it does not exist. */
export function handleInsertDocuments(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): MaybePromise<void> {
  const word = args.length > 1 ? upperCaseArgumentAt(args, 1) : "DOCS";
  if (word !== "DOCS") throw withoutDocs(argumentAt(args, 1)) ?? unknownArgumentError(word);
  if (args.length < 3) throw new ReplyError("ERR No documents provided");
  const name = parseBucketName(argumentAt(args, 0));
  findBucket(client, name);
  const { context } = client.session;
  const insert = (documents: Buffer[]) => {
    const request = {
      bucket: name,
      documents,
      isAtomic: true,
      pausesIfLarge: client.isInForwardedExec !== true,
      mayPause: client.isInForwardedExec !== true,
    };
    return runTranslatingBucketErrors(name, () =>
      documentServiceOf(client).insert(context, request),
    );
  };
  const parsed = computeInSlices(client, parseDocumentsToInsert(args.slice(2)));
  const admitted =
    parsed instanceof Promise ? parsed.finally(() => waitUntilWritesAllowed(client)) : parsed;
  const answer = andThen(andThen(admitted, insert), ({ ids }) => {
    return arrayReply(ids, (writer, id) => writeDocumentIdReply(writer, client.attributes, id));
  });
  return writeReply(client.session, reply, answer);
}
