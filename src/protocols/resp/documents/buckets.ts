/** Implements BUCKET.CREATE, DIVIDE, LIST, LOCATE, REMOVE, PURGE and INSERT. */
import { must } from "../../../base/assert.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import type { MaybePromise } from "../../../engine/documents/documents-api.ts";
import { hashedKey } from "../../../models/documents/placement.ts";
import type { RespClient } from "../command.ts";
import { argumentAt, wordAt } from "../commands/arguments.ts";
import { knownNodes } from "../known-nodes.ts";
import { notAnInteger, ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { inBucket, noSuchBucket } from "./bucket-errors.ts";
import { collationIn, duplicateArgument, expected, unknownArgument } from "./bucket-options.ts";
import { isBson, newDocumentIn, writeIds } from "./document-forms.ts";
import { indexRequestsIn } from "./index-schema.ts";
import type { RequestedIndex } from "./index-schema.ts";
import { documentsOf, findBucket, nameIn, openBucket } from "./open-bucket.ts";
import { andThen, expectSync } from "../../../engine/documents/soon.ts";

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

function newBucketIn(args: readonly Buffer[]): NewBucket {
  const seen = new Set<string>();
  let collation: BsonDocument | undefined;
  let schema: Buffer | undefined;
  for (let at = 1; at < args.length; at++) {
    const word = wordAt(args, at);
    if (!createWords.has(word)) throw unknownArgument(word);
    if (seen.has(word)) throw duplicateArgument(word);
    seen.add(word);
    if (word === "SHARDS") at = afterShards(args, at + 1) - 1;
    else if (word === "COLLATION") collation = collationIn(args[++at]);
    else if (word === "INDEXES") {
      schema = args[++at];
      if (schema === undefined) throw expected(word, "an index specification");
    }
  }
  return {
    collation,
    indexes: schema === undefined ? [] : indexRequestsIn(schema, collation),
    isOptional: seen.has("IF-NOT-EXISTS"),
  };
}

/** Validates the shard ids starting at `args[from]`, and returns the index after the last id. */
function afterShards(args: readonly Buffer[], from: number): number {
  let at = from;
  for (; at < args.length && !createWords.has(wordAt(args, at)); at++) {
    const text = argumentAt(args, at).toString("latin1");
    if (!/^-?\d{1,10}$/.test(text)) throw notAnInteger();
    if (Number(text) === SHARD) continue;
    throw new ReplyError(`ERR No route found for Bucket shard: ${Number(text)}`);
  }
  if (at === from) throw expected("SHARDS", "one or more shard ids");
  return at;
}

export function create(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const { collation, indexes, isOptional } = newBucketIn(args);
  const name = nameIn(argumentAt(args, 0));
  const { context } = client.session;
  const documents = documentsOf(client);
  if (findBucket(client, name) !== undefined) {
    if (!isOptional) throw new ReplyError(`BUCKETALREADYEXISTS Bucket already exists: ${name}`);
    reply.ok();
    return;
  }
  const define = (): void => {
    documents.createBucket(context, name, { collation });
    if (indexes.length > 0) expectSync(documents.beginIndexes(context, name, indexes));
  };
  inBucket(name, () => documents.creating(context, name, () => context.atomically(define)));
  reply.ok();
}

export function divide(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): Promise<void> {
  const { name, documents } = openBucket(client, argumentAt(args, 0));
  const key = hashedKey(args.length === 1 ? ["_id"] : args.slice(1).map(String));
  return documents.divide(client.session.context, name, key).then(() => reply.ok());
}

export function list(client: RespClient, _args: readonly Buffer[], reply: ReplyWriter): void {
  const buckets = documentsOf(client).listBuckets(client.session.context);
  reply.value(buckets.filter(({ isRemoved }) => !isRemoved).map(({ name }) => name));
}

/** Replies with the number of each shard of the bucket, and the nodes that accept its commands. */
export function locate(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const { layout } = must(findBucket(client, openBucket(client, argumentAt(args, 0)).name));
  const [leader, ...others] = knownNodes(client).map(({ host, port }) => `${host}:${port}`);
  reply.value(layout.shards.flatMap((shard) => [shard, leader ?? "", others]));
}

export function remove(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const { name, documents } = openBucket(client, argumentAt(args, 0));
  inBucket(name, () => documents.removeBucket(client.session.context, name));
  reply.ok();
}

export function purge(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const name = nameIn(argumentAt(args, 0));
  const documents = documentsOf(client);
  const found = documents.findBucket(client.session.context, name);
  if (found === undefined) throw noSuchBucket(name);
  if (!found.isRemoved) throw new ReplyError(`ERR Bucket '${name}' is not removed`);
  inBucket(name, () => documents.purgeBucket(client.session.context, name));
  reply.ok();
}

/** Returns a helpful error if the argument where DOCS belongs looks like a document. */
function withoutDocs(argument: Buffer): ReplyError | undefined {
  if (!isBson(argument) && !/^\s*[[{]/.test(argument.toString("latin1"))) return undefined;
  return new ReplyError("ERR DOCS is missing: BUCKET.INSERT bucket DOCS document [document …]");
}

/** Inserts documents, and creates the bucket if it does not exist. */
export function insert(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): MaybePromise<void> {
  const word = args.length > 1 ? wordAt(args, 1) : "DOCS";
  if (word !== "DOCS") throw withoutDocs(argumentAt(args, 1)) ?? unknownArgument(word);
  if (args.length < 3) throw new ReplyError("ERR No documents provided");
  const name = nameIn(argumentAt(args, 0));
  findBucket(client, name);
  const documents = args.slice(2).map(newDocumentIn);
  const request = { bucket: name, documents, isAtomic: true };
  return andThen(
    inBucket(name, () => documentsOf(client).insert(client.session.context, request)),
    ({ ids }) => writeIds(reply, client.attributes, ids),
  );
}
