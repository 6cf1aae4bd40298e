/**
 * Buckets that are divided by another key than _id, with concurrent clients, kills and moves.
 * In "items", keys change all the time, and no call without the key may miss or repeat a document.
 * In "locks", clients with different keys compete for one _id, and only one may have it at a time.
 * The change events of each document must be in order.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { mongoErrorCodes } from "../../src/mql/mql-error.ts";
import { sleep, awaitWithTimeout } from "../../src/ports/sleep.ts";
import {
  cursorBatchOf,
  BucketShards,
  cursorIdOf,
  retryableWriteFields,
} from "../support/sharded-buckets.ts";
import type { PlainDocument } from "../support/sharded-buckets.ts";
import { rounds, seeds } from "../support/torture.ts";
import { ShardFaults } from "./shard-faults.ts";
import { SimulatedDriver } from "./simulated-driver.ts";

const FAULTS = rounds(5, 10);
const CALM_MS = 700;
const ids = [0, 1, 2, 3];

/** Returns the fields of the session's next retryable write or transaction. */
type NextWrite = () => PlainDocument;

class Clients {
  isOver = false;
  /** The acknowledged increments of `n`, by _id. */
  readonly increments = ids.map(() => 0);
  /** An update of many documents cannot be retried, so a failed one has an unknown outcome. */
  readonly sweeps = { sent: 0, acknowledged: 0 };
  readonly counts = { keyChanges: 0, reads: 0, locks: 0, moves: 0 };
  readonly #db: BucketShards;
  readonly #driver: SimulatedDriver;
  #sessions = 0;
  #isLocked = false;

  constructor(db: BucketShards) {
    this.#db = db;
    this.#driver = new SimulatedDriver(db);
  }

  async repeat(pauseMsMax: number, step: (next: NextWrite) => Promise<void>): Promise<void> {
    const { time, random } = this.#db.all;
    const session = ++this.#sessions;
    let number = 0;
    while (!this.isOver) {
      await sleep(time, 1 + random.below(pauseMsMax));
      await step(() => retryableWriteFields(session, ++number));
    }
  }

  async changeKey(next: NextWrite): Promise<void> {
    await this.#increment(next, { $set: this.#keys() });
    this.counts.keyChanges++;
  }

  increment(next: NextWrite): Promise<void> {
    return this.#increment(next, {});
  }

  async changeKeyInTransaction(next: NextWrite): Promise<void> {
    const _id = this.#pick(ids);
    const updates = [{}, { $set: this.#keys() }, { $set: this.#keys() }].map((change) => {
      return { q: { _id }, u: { ...change, $inc: { n: 1, version: 1 } } };
    });
    const answer = await this.#transact({ update: "items", updates }, next);
    if (answer === undefined) return;
    assert.equal(outcomeOf(answer), updates.length);
    this.increments[_id] = must(this.increments[_id]) + updates.length;
  }

  async sweep(): Promise<void> {
    const updates = [{ q: {}, u: { $inc: { swept: 1, version: 1 } }, multi: true }];
    this.sweeps.sent++;
    const answer = await this.#driver.send({ update: "items", updates });
    if (answer["code"] !== undefined) return;
    assert.equal(outcomeOf(answer), ids.length, "An update of all must match each document once");
    assert.equal(answer["nModified"], ids.length);
    this.sweeps.acknowledged++;
  }

  async read(): Promise<void> {
    const _id = this.#pick(ids);
    const cursor = { batchSize: this.#pick([0, 2, 100]) };
    const [command, expected] = this.#pick<[PlainDocument, unknown]>([
      [{ find: "items", filter: { _id } }, [_id]],
      [{ find: "items", filter: { name: _id }, limit: 1 }, [_id]],
      [{ find: "items", sort: { name: 1 }, ...cursor }, ids],
      [{ aggregate: "items", pipeline: [{ $sort: { name: 1 } }], cursor }, ids],
      [{ count: "items" }, ids.length],
      [{ distinct: "items", key: "name" }, ids],
    ]);
    const found = await this.#resultOf(command);
    if (found === undefined) return;
    assert.deepEqual({ command, found }, { command, found: expected });
    this.counts.reads++;
  }

  async lock(next: NextWrite): Promise<void> {
    const keys = this.#keys();
    const upsert = (q: PlainDocument, u: PlainDocument) => ({
      update: "locks",
      updates: [{ q, u, upsert: true }],
    });
    const command = this.#pick<PlainDocument>([
      { insert: "locks", documents: [{ _id: 0, ...keys }] },
      upsert({ _id: 0, free: true }, { $set: { free: false, ...keys } }),
      upsert({ _id: 0, free: true, ...keys }, keys),
      upsert({ free: true }, { $set: { free: false, ...keys }, $setOnInsert: { _id: 0 } }),
    ]);
    const answer = this.#pick([true, false, false])
      ? await this.#transact(command, next)
      : await this.#driver.retried({ ...command, ...next() });
    if (answer === undefined || outcomeOf(answer) === mongoErrorCodes.DuplicateKey) return;
    assert.equal(outcomeOf(answer), 1);
    assert.equal(this.#isLocked, false, "The lock must have one holder");
    this.#isLocked = true;
    const updates = [{ q: { _id: 0 }, u: { $set: this.#keys(), $inc: { n: 1 } } }];
    await this.#writeOne({ update: "locks", updates }, next);
    this.#isLocked = false;
    await this.#writeOne({ delete: "locks", deletes: [{ q: { _id: 0 }, limit: 1 }] }, next);
    this.counts.locks++;
  }

  async move(): Promise<void> {
    if (this.#db.all.processes[0]?.relayLink === undefined) return;
    const moved = this.#db.beginMove(this.#pick(["items", "locks"]), this.#pick(["j", "k"]));
    const failure = moved.then(() => void this.counts.moves++, String);
    // A fault may interrupt the move, but a key change must not look like a duplicate.
    assert.doesNotMatch(
      (await awaitWithTimeout(this.#db.all.time, 1_000, failure)) ?? "",
      /_id|Assertion/,
    );
  }

  async #increment(next: NextWrite, change: PlainDocument): Promise<void> {
    const _id = this.#pick(ids);
    const q = this.#pick([{ _id }, { name: _id }]);
    const u = { ...change, $inc: { n: 1, version: 1 } };
    const updates = [{ q, u, upsert: this.#pick([true, false]) }];
    await this.#writeOne({ update: "items", updates }, next);
    this.increments[_id] = must(this.increments[_id]) + 1;
  }

  async #writeOne(command: PlainDocument, next: NextWrite): Promise<void> {
    const answer = await this.#driver.retried({ ...command, ...next() });
    assert.deepEqual({ command, n: answer["upserted"] ?? outcomeOf(answer) }, { command, n: 1 });
  }

  /** Returns undefined if the transaction was aborted by a conflict or a fault. */
  async #transact(command: PlainDocument, next: NextWrite): Promise<PlainDocument | undefined> {
    const inside = { ...next(), autocommit: false };
    const answer = await this.#driver.send({ ...command, ...inside, startTransaction: true });
    if (answer["writeErrors"] !== undefined) return answer;
    const isDone = answer["code"] === undefined;
    const ending = isDone ? { commitTransaction: 1 } : { abortTransaction: 1 };
    const end = await this.#driver.retried({ ...ending, ...inside, $db: "admin" });
    return isDone && end["code"] === undefined ? answer : undefined;
  }

  /** Returns undefined if a fault has ended the read. */
  async #resultOf(command: PlainDocument): Promise<unknown> {
    const found: unknown[] = [];
    let answer = await this.#driver.send(command);
    while (answer["cursor"] !== undefined) {
      found.push(...cursorBatchOf(answer).map(({ _id }) => _id));
      if (cursorIdOf(answer) === 0n) return found;
      answer = await this.#driver.send({ getMore: cursorIdOf(answer), collection: "items" });
    }
    return answer["n"] ?? answer["values"];
  }

  #keys(): PlainDocument {
    const { random } = this.#db.all;
    return { j: random.below(100), k: random.below(100) };
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#db.all.random.below(items.length)] as T;
  }
}

/** The number of documents that a write has matched, or its error. */
function outcomeOf(answer: PlainDocument): unknown {
  const [failure = answer] = (answer["writeErrors"] ?? []) as PlainDocument[];
  if (failure["code"] === mongoErrorCodes.DuplicateKey) return failure["code"];
  return failure["errmsg"] ?? answer["n"];
}

/** Returns a function that reads all change events from now on. */
async function watch(
  db: BucketShards,
  collection: string,
): Promise<() => Promise<PlainDocument[]>> {
  const open = ($changeStream: PlainDocument) => {
    return db.run({ aggregate: collection, pipeline: [{ $changeStream }], cursor: {} });
  };
  const resumeAfter = ((await open({}))["cursor"] as PlainDocument)["postBatchResumeToken"];
  return async () => {
    const events: PlainDocument[] = [];
    for (let answer = await open({ resumeAfter }); cursorBatchOf(answer).length > 0;) {
      events.push(...cursorBatchOf(answer));
      answer = await db.run({ getMore: cursorIdOf(answer), collection, maxTimeMS: 1 });
    }
    return events;
  };
}

function checkItems(
  clients: Clients,
  items: readonly PlainDocument[],
  events: readonly PlainDocument[],
): void {
  const { sent, acknowledged } = clients.sweeps;
  assert.deepEqual(
    items.map(({ n = 0 }) => n),
    clients.increments,
  );
  for (const { _id, swept = 0, version = 0 } of items) {
    assert.ok(Number(swept) >= acknowledged && Number(swept) <= sent);
    const versions = events
      .filter(({ documentKey }) => (documentKey as PlainDocument)["_id"] === _id)
      .map(
        (event) =>
          ((event["updateDescription"] as PlainDocument)["updatedFields"] as PlainDocument)[
            "version"
          ],
      );
    assert.deepEqual(
      versions,
      Array.from({ length: Number(version) }, (_, at) => at + 1),
    );
  }
}

for (const seed of seeds(1, 30)) {
  test(`ids stay unique and visible while shard keys change, seed ${seed}`, async (t) => {
    const isolation = seed % 2 === 0 ? "serializable" : "snapshot";
    const db = await BucketShards.start(t, {
      seed,
      isolation,
      delayMsMax: 2,
      changeHistory: "home",
    });
    await db.run({ insert: "items", documents: ids.map((_id) => ({ _id, name: _id })) });
    for (const bucket of ["items", "locks"]) await db.divide(bucket, "k");
    const itemEvents = await watch(db, "items");
    const lockEvents = await watch(db, "locks");
    // The change history follows the home.
    await db.all.until(db.all.shards(0).balancer.moveNamespace("global", seed % 3));
    const clients = new Clients(db);
    const faults = new ShardFaults(db.all, 400);
    const running = Promise.all([
      ...[1, 2].map(() => clients.repeat(30, (next) => clients.changeKey(next))),
      ...[1, 2, 3].map(() => clients.repeat(40, (next) => clients.lock(next))),
      ...[1, 2].map(() => clients.repeat(20, () => clients.read())),
      clients.repeat(60, (next) => clients.changeKeyInTransaction(next)),
      clients.repeat(30, (next) => clients.increment(next)),
      clients.repeat(100, () => clients.sweep()),
      clients.repeat(1_000, () => clients.move()),
    ]);
    running.catch(() => {});
    await db.all.time.advance(CALM_MS);
    for (let fault = 0; fault < FAULTS; fault++) await faults.disturb();
    clients.isOver = true;
    await db.all.until(running);
    await faults.rest();
    t.diagnostic(JSON.stringify({ ...faults.counts, ...clients.counts, ...clients.sweeps }));
    checkItems(clients, await db.find("items"), await itemEvents());
    const kinds = (await lockEvents()).map(({ operationType }) => `${String(operationType)} `);
    assert.equal(kinds.join(""), "insert update delete ".repeat(clients.counts.locks));
    assert.equal(
      db.stored().reduce((a, b) => a + b),
      ids.length,
    );
  });
}
