/** Simulated shards on which any process accepts MongoDB commands, written as plain objects. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { must } from "../../src/base/assert.ts";
import { getOrCreate } from "../../src/base/maps.ts";
import { readDocument } from "../../src/bson/read.ts";
import { Binary } from "../../src/bson/types.ts";
import type { Engine } from "../../src/engine/engine.ts";
import { BucketWriter } from "../../src/models/documents/bucket-writer.ts";
import { BucketCatalog } from "../../src/models/documents/catalog.ts";
import { shardOfDocument } from "../../src/models/documents/placement.ts";
import { documentRowPrefix, rowRangeOfPrefix } from "../../src/models/documents/rows.ts";
import { globalNamespaceId } from "../../src/models/namespaces/rows.ts";
import { mongoErrorCodes } from "../../src/mql/mql-error.ts";
import { MongoClient } from "../../src/protocols/mongo/client.ts";
import { mongoCommands } from "../../src/protocols/mongo/commands.ts";
import {
  dispatchMongoCommand,
  startInterProcessRelay,
} from "../../src/protocols/mongo/dispatch.ts";
import { MongoServer } from "../../src/protocols/mongo/mongo-server.ts";
import type { MongoIsolation } from "../../src/protocols/mongo/sessions/isolation.ts";
import { documentOf, encodeObject, toPlain } from "./documents-fixture.ts";
import { latch } from "./library-database.ts";
import type { SimulatedShardProcess, SimulatedShardsOptions } from "./simulated-shards.ts";
import { SimulatedShards } from "./simulated-shards.ts";

export type PlainDocument = Readonly<Record<string, unknown>>;

export interface PlainCursor {
  readonly id: bigint;
  readonly firstBatch?: PlainDocument[];
  readonly nextBatch?: PlainDocument[];
}

type Plan = Partial<SimulatedShardsOptions> & { readonly isolation?: MongoIsolation };

const ends = { remoteAddress: "127.0.0.1:1", localAddress: "127.0.0.1:2", reachedAt: "here:2" };
const connection = { ...ends, isWaiting: false, destroy: () => {}, closeSoon: () => {} };

export class BucketShards {
  readonly all: SimulatedShards;
  readonly #isolation: MongoIsolation;
  readonly #servers = new WeakMap<SimulatedShardProcess, MongoServer>();

  private constructor(all: SimulatedShards, isolation: MongoIsolation = "serializable") {
    this.all = all;
    this.#isolation = isolation;
  }

  static async start(t: TestContext, { isolation, ...plan }: Plan = {}): Promise<BucketShards> {
    return new BucketShards(await SimulatedShards.start(t, { count: 3, ...plan }), isolation);
  }

  /** Starts shards with a bucket "b" of keyedDocuments() documents, divided by `key`. */
  static async divided(t: TestContext, count: number, key = "_id"): Promise<BucketShards> {
    const db = await BucketShards.start(t);
    if (count > 0) await db.run({ insert: "b", documents: keyedDocuments(count) });
    await db.divide("b", key);
    return db;
  }

  /** Sends a command without advancing the clock. Never resolves if the process is killed. */
  async send(command: PlainDocument, process = 0): Promise<PlainDocument> {
    const server = this.all.processes.map((life) => life?.relayLink && this.#serverOf(life))[
      process
    ];
    if (server === undefined) return { code: mongoErrorCodes.HostUnreachable };
    const body = encodeObject({ ...command, $db: command["$db"] ?? "global" });
    const head = { requestId: 1, isOld: false, database: undefined, wantsAnswer: true };
    const client = new MongoClient(server, connection);
    const reply = await dispatchMongoCommand(
      client,
      { ...head, body, sequences: new Map() },
      mongoCommands,
    );
    const answer = await Promise.resolve(reply.settled).then(() => reply.document, reply.instead);
    return toPlain(readDocument(answer)) as PlainDocument;
  }

  ask(command: PlainDocument, process = 0): Promise<PlainDocument> {
    return this.all.until(this.send(command, process), 1);
  }

  /** Sends a command, advances the clock until the reply arrives, and asserts success. */
  async run(command: PlainDocument, process = 0): Promise<PlainDocument> {
    const answer = await this.ask(command, process);
    assert.deepEqual(answer["errmsg"] ?? answer["writeErrors"], undefined);
    return answer;
  }

  async find(bucket: string, options: PlainDocument = {}, process = 0): Promise<PlainDocument[]> {
    return cursorBatchOf(await this.run({ find: bucket, batchSize: 1e6, ...options }, process));
  }

  async aggregate(
    bucket: string,
    pipeline: readonly PlainDocument[],
    process = 0,
  ): Promise<PlainDocument[]> {
    const cursor = { batchSize: 1e6 };
    return cursorBatchOf(await this.run({ aggregate: bucket, pipeline, cursor }, process));
  }

  divide(bucket: string, key = "_id"): Promise<PlainDocument> {
    return this.run({ shardCollection: `global.${bucket}`, key: { [key]: 1 }, $db: "admin" });
  }

  /** Moves a bucket to a shard, or divides it by a field, without advancing the clock. */
  async beginMove(name: string, to: number | string): Promise<void> {
    const placer = must(this.all.shards(0).documents.placer);
    const bucket = { namespaceId: globalNamespaceId, name };
    if (typeof to === "number") return placer.place(bucket, to);
    return placer.divide(bucket, documentOf({ [to]: 1 }));
  }

  move(bucket: string, to: number | string): Promise<void> {
    return this.all.until(this.beginMove(bucket, to));
  }

  /** Returns a MongoDB transaction that begins with its first command. */
  transaction(session: number) {
    const inside = { ...retryableWriteFields(session, 1), autocommit: false };
    let start: PlainDocument = { startTransaction: true };
    return {
      ask: (command: PlainDocument): Promise<PlainDocument> => {
        const answer = this.ask({ ...command, ...inside, ...start });
        start = {};
        return answer;
      },
      commit: () => this.run({ commitTransaction: 1, ...inside, $db: "admin" }),
      abort: () => this.run({ abortTransaction: 1, ...inside, $db: "admin" }),
    };
  }

  /** Counts the rows of one kind on each shard. By default it counts documents. */
  stored(head = documentRowPrefix(0)): number[] {
    const { start, end } = rowRangeOfPrefix(head.slice(0, 2));
    return this.all.storages.map((_, shard) => {
      return [...this.all.engine(shard).shardParts.shard.tip.range(start, end)].length;
    });
  }

  /** Counts the records that each shard appends to its log while `work` runs. */
  async recordsOf(work: () => Promise<unknown>): Promise<number[]> {
    const shards = this.all.storages.map((_, shard) => this.all.engine(shard).shardParts.shard);
    const before = shards.map(({ lastIndex }) => lastIndex);
    await this.all.until(work(), 1);
    return shards.map(({ lastIndex }, at) => lastIndex - must(before[at]));
  }

  /** Keeps a shard's writes from becoming durable until the returned function is called. */
  holdSyncs(shard: number): () => void {
    const spread = must(this.all.engine(shard).shardParts.shard.crossShard);
    const { copying } = spread;
    const { opened, open } = latch();
    spread.copying = (operation) => {
      const copy = copying(operation);
      return async () => void (await Promise.all([opened, copy?.()]));
    };
    return open;
  }

  #serverOf(life: SimulatedShardProcess): MongoServer {
    return getOrCreate(this.#servers, life, () => {
      const engine = must(life.engine);
      const relayLink = must(life.relayLink);
      const { random } = this.all;
      const { processes: lives, faults } = this.all;
      const onFault = (fault: unknown) => lives.includes(life) && faults.push(fault);
      const parts = { engine, relayLink, random, clock: life.clock, isolation: this.#isolation };
      const server = new MongoServer({ ...parts, onFault, memoryBytes: () => 0 });
      startInterProcessRelay(server, mongoCommands);
      return server;
    });
  }
}

/** Stores a document with each of the ids on every shard of a bucket that is divided by "k". */
export async function plantDuplicates(
  engines: readonly Engine[],
  name: string,
  ids: readonly number[],
): Promise<void> {
  const catalog = new BucketCatalog();
  for (const [shard, { shardParts }] of engines.entries()) {
    await shardParts.shard.execute((tx) => {
      const bucket = must(catalog.find(tx, globalNamespaceId, name));
      const writer = new BucketWriter({ tx, catalog, bucket, fullName: name });
      for (const _id of ids) writer.insert(encodeObject({ _id, k: shardKeyValueFor(shard) }));
      writer.finish();
    });
  }
}

/** Returns a value of the shard key "k" that hashes to the given shard out of three. */
export function shardKeyValueFor(shard: number): number {
  const layout = { shards: [0, 1, 2], key: documentOf({ k: 1 }) };
  let k = 0;
  while (shardOfDocument(layout, encodeObject({ k })) !== shard) k++;
  return k;
}

export function keyedDocuments(count: number, from = 0): PlainDocument[] {
  return Array.from({ length: count }, (_, at) => ({ _id: from + at, k: (from + at) % 10 }));
}

export function cursorBatchOf(answer: PlainDocument): PlainDocument[] {
  const { firstBatch, nextBatch } = answer["cursor"] as PlainCursor;
  return must(firstBatch ?? nextBatch);
}

export function cursorIdOf(answer: PlainDocument): bigint {
  return (answer["cursor"] as PlainCursor).id;
}

/** Returns the error code of a command, or of its first failed statement. */
export function errorCodeOf(answer: PlainDocument): unknown {
  return answer["code"] ?? (answer["writeErrors"] as PlainDocument[] | undefined)?.[0]?.["code"];
}

/** Builds an update command for the bucket "b". */
export function updateCommand(
  q: PlainDocument,
  u: unknown,
  options: PlainDocument = {},
): PlainDocument {
  return { update: "b", updates: [{ q, u, ...options }] };
}

/** Returns the session fields that make a write retryable. */
export function retryableWriteFields(session: number, number: number): PlainDocument {
  return { lsid: { id: new Binary(4, Buffer.alloc(16, session)) }, txnNumber: BigInt(number) };
}
