/**
 * Runs transfers between documents and retried writes while buckets move and divide, shards are
 * added and drained, and processes are killed, paused and isolated. Each acknowledged write must
 * appear once in its bucket and in a change stream, and no transaction may see part of another.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { sleep, awaitWithTimeout } from "../../src/ports/sleep.ts";
import {
  cursorBatchOf,
  BucketShards,
  cursorIdOf,
  keyedDocuments,
  retryableWriteFields,
} from "../support/sharded-buckets.ts";
import type { PlainDocument } from "../support/sharded-buckets.ts";
import { seeds } from "../support/torture.ts";
import { ShardFaults } from "./shard-faults.ts";
import { SimulatedDriver } from "./simulated-driver.ts";

const ACCOUNTS = 12;
const FAULTS = 20;

class Clients {
  isOver = false;
  moves = 0;
  readonly balances = Array.from({ length: ACCOUNTS }, () => 0);
  readonly logged: PlainDocument[] = [];
  readonly #db: BucketShards;
  readonly #driver: SimulatedDriver;

  constructor(db: BucketShards) {
    this.#db = db;
    this.#driver = new SimulatedDriver(db);
  }

  async repeat(step: (number: number) => Promise<void>): Promise<void> {
    for (let number = 0; !this.isOver; number++) {
      await step(number);
      await sleep(this.#db.all.time, 30);
    }
  }

  async transfer(session: PlainDocument): Promise<void> {
    const { random } = this.#db.all;
    const changes = [1, -1].map((n) => ({ _id: random.below(ACCOUNTS), n }));
    const updates = changes.map(({ _id, n }) => ({ q: { _id }, u: { $inc: { n } } }));
    if ((await this.#transact({ update: "accounts", updates }, session)) === undefined) return;
    for (const { _id, n } of changes) this.balances[_id] = must(this.balances[_id]) + n;
  }

  async audit(session: PlainDocument): Promise<void> {
    const pipeline = [{ $group: { _id: 0, sum: { $sum: "$n" }, count: { $sum: 1 } } }];
    await this.#transact({ aggregate: "accounts", pipeline, cursor: {} }, session, (seen) => {
      assert.deepEqual(cursorBatchOf(seen), [{ _id: 0, sum: 0, count: ACCOUNTS }]);
    });
  }

  async log(number: number): Promise<void> {
    const documents = keyedDocuments(4, 4 * number);
    const insert = { insert: "log", documents, ordered: number % 2 === 0 };
    const inserted = await this.#driver.retried({
      ...insert,
      ...retryableWriteFields(9, 2 * number),
    });
    assert.equal(inserted["errmsg"] ?? inserted["writeErrors"] ?? inserted["n"], 4);
    const updates = documents.map(({ _id }) => ({ q: { _id }, u: { $inc: { n: 1 } } }));
    const update = { update: "log", updates, ...retryableWriteFields(9, 2 * number + 1) };
    const updated = await this.#driver.retried(update);
    assert.equal(updated["errmsg"] ?? updated["writeErrors"] ?? updated["n"], 4);
    this.logged.push(...documents.map((each) => ({ ...each, n: 1 })));
  }

  async move(number: number): Promise<void> {
    const { random, time } = this.#db.all;
    const to = must([0, 1, 2, "_id", "k"][random.below(5)]);
    const moved = this.#db.beginMove(number % 2 === 0 ? "log" : "accounts", to);
    // The move can fail because a fault interrupts it or its target shard is drained.
    await awaitWithTimeout(
      time,
      1_000,
      moved.then(() => this.moves++).catch(() => {}),
    );
    await sleep(time, random.below(100));
  }

  /** Changes the home, which the change history follows. */
  async moveHome(): Promise<void> {
    const { random, time, processes } = this.#db.all;
    // The move is refused if its target shard is drained.
    processes[0]?.shards?.balancer.moveNamespace("global", random.below(3)).catch(() => {});
    await sleep(time, random.below(1_000));
  }

  /** Runs a command in a transaction, and returns its reply if the transaction commits. */
  async #transact(
    command: PlainDocument,
    session: PlainDocument,
    beforeCommit?: (answer: PlainDocument) => void,
  ) {
    const inside = { ...session, autocommit: false };
    const answer = await this.#driver.send({ ...command, ...inside, startTransaction: true });
    if (answer["code"] !== undefined) return undefined;
    assert.equal(answer["writeErrors"], undefined);
    beforeCommit?.(answer);
    const end = await this.#driver.retried({ commitTransaction: 1, ...inside, $db: "admin" });
    return end["code"] === undefined ? answer : undefined;
  }
}

const runs = [...seeds(1, 30)].flatMap((seed) =>
  [false, true].map((movesHome) => ({ seed, movesHome })),
);
for (const { seed, movesHome } of runs) {
  test(`buckets lose nothing in faults during moves${movesHome ? " of homes" : ""} and transactions, seed ${seed}`, async (t) => {
    const changeHistory = movesHome ? "home" : "shared";
    const db = await BucketShards.start(t, { seed, delayMsMax: 2, changeHistory });
    const watch = ($changeStream: PlainDocument) => {
      return db.run({ aggregate: "log", pipeline: [{ $changeStream }], cursor: {} });
    };
    await db.run({ insert: "accounts", documents: keyedDocuments(ACCOUNTS) });
    await db.run({ createIndexes: "log", indexes: [{ key: { n: 1 }, name: "n" }] });
    const resumeAfter = ((await watch({}))["cursor"] as PlainDocument)["postBatchResumeToken"];
    await db.divide("accounts");
    const clients = new Clients(db);
    const faults = new ShardFaults(db.all, 400);
    const running = Promise.all([
      ...[1, 2].map((id) =>
        clients.repeat((number) => clients.transfer(retryableWriteFields(id, number))),
      ),
      clients.repeat((number) => clients.audit(retryableWriteFields(3, number))),
      clients.repeat((number) => clients.log(number)),
      clients.repeat((number) => clients.move(number)),
      movesHome && clients.repeat(() => clients.moveHome()),
    ]);
    running.catch(() => {});
    for (let fault = 0; fault < FAULTS; fault++) await faults.disturb();
    clients.isOver = true;
    await db.all.until(running);
    await faults.rest();
    const { balances, logged, moves } = clients;
    t.diagnostic(`${faults.counts.kills} kills, ${moves} moves, ${logged.length} documents`);
    assert.deepEqual(
      (await db.find("accounts")).map(({ n = 0 }) => n),
      balances,
    );
    assert.deepEqual(await db.find("log"), logged);
    assert.equal((await db.run({ validate: "log" }))["valid"], true);
    assert.equal(
      db.stored().reduce((a, b) => a + b),
      ACCOUNTS + logged.length,
    );
    const kinds = logged.map(() => "");
    for (let answer = await watch({ resumeAfter }); cursorBatchOf(answer).length > 0;) {
      for (const { documentKey, operationType } of cursorBatchOf(answer)) {
        kinds[(documentKey as PlainDocument)["_id"] as number] += `${String(operationType)} `;
      }
      answer = await db.run({ getMore: cursorIdOf(answer), collection: "log", maxTimeMS: 1 });
    }
    assert.deepEqual(new Set(kinds), new Set(["insert update "]));
  });
}
