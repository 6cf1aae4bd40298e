import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { OWN_TRANSACTION_BYTES_MIN } from "../../engine/documents/change-first-match.ts";
import { DocumentService } from "../../engine/documents/document-service.ts";
import { sleep } from "../../ports/sleep.ts";

const small = ["BUCKET.UPDATE", "b", '{"_id":1}', '{"$inc":{"small":1}}'];
/** Changes the small document and the large one in a transaction of its own. */
const large = ["BUCKET.UPDATE", "b", "{}", '{"$inc":{"large":1}}'];

async function start(t: TestContext, spread = 1) {
  const all = await SimulatedShards.start(t, { count: 2, spread });
  const call = (...command: string[]) => all.until(all.connect(0).call(command));
  const text = "x".repeat(OWN_TRANSACTION_BYTES_MIN);
  await call("BUCKET.INSERT", "b", "DOCS", '{"_id":1}', JSON.stringify({ _id: 2, text }));
  /** For each attempt, whether it may pause. */
  const attempts: boolean[] = [];
  const { atomicallyInSlices } = DocumentService.prototype;
  function record(this: DocumentService, ...args: Parameters<typeof atomicallyInSlices>) {
    const [context, bucket, work] = args;
    return atomicallyInSlices.call(this, context, bucket, (own, pauses) => {
      attempts.push(pauses);
      const result = work(own, pauses);
      // Simulated time stands still during slices, and other writers need it for their fsync.
      const pause = () => sleep(all.engine(0).shardParts.clock, 50);
      return pauses ? Promise.resolve(result).finally(pause) : result;
    });
  }
  t.mock.method(DocumentService.prototype, "atomicallyInSlices", record);
  const count = (filter: object) => call("BUCKET.COUNT", "b", JSON.stringify(filter));
  return { all, call, attempts, count };
}

/** Each writer returns whether it has written, and comes with the attempts that are needed beside it. */
const writers: Record<string, [(all: SimulatedShards) => () => Promise<boolean>, number]> = {
  "plain writes": [
    (all) => {
      const bucket = all.engine(0).bucket("b");
      return () => bucket.updateOne({ _id: 1 }, { $inc: { small: 1 } }).then(() => true);
    },
    2,
  ],
  commands: [
    (all) => {
      const client = all.connect(0);
      return () => client.call(small).then(() => true);
    },
    2,
  ],
  transactions: [
    (all) => {
      const client = all.connect(0);
      return async () => (await client.pipeline("BEGIN", small, "COMMIT")).at(-1) === "OK";
    },
    2,
  ],
  scripts: [
    (all) => {
      const client = all.connect(0);
      return () =>
        client.call(["EVAL", "redis.call(unpack(ARGV))", "0", ...small]).then(() => true);
    },
    3,
  ],
};

for (const shard of [0, 1]) {
  for (const [name, [writerOf, needed]] of Object.entries(writers)) {
    test(`a large update through shard ${shard} ends in slices beside ${name}`, async (t) => {
      const { all, attempts, count } = await start(t);
      const state = { isDone: false, written: 0 };
      const write = writerOf(all);
      const repeat = async (): Promise<void> => {
        while (!state.isDone) if (await write()) state.written++;
      };
      const updated = all.connect(shard).call(large);
      await all.until(Promise.all([updated.finally(() => (state.isDone = true)), repeat()]));
      assert.deepEqual(attempts, Array<boolean>(needed).fill(true));
      assert.deepEqual(
        [await count({ large: 1 }), await count({ small: state.written })],
        ["2", "1"],
      );
    });
  }

  test(`large updates of the same documents through shard ${shard} take turns`, async (t) => {
    const { all, attempts, count } = await start(t);
    await all.until(Promise.all(Array.from({ length: 5 }, () => all.connect(shard).call(large))));
    assert.deepEqual([attempts.includes(false), await count({ large: 5 })], [false, "2"]);
  });
}

type Client = ReturnType<SimulatedShards["connect"]>;

/** Writers that lock whole shards. Each returns whether it has written. */
const lockingWriters: Record<string, (client: Client, command: string[]) => Promise<boolean>> = {
  EXEC: async (client, command) =>
    Array.isArray((await client.pipeline("MULTI", command, "EXEC")).at(-1)),
  scripts: (client, command) =>
    client.call(["EVAL", "redis.call(unpack(ARGV))", "0", ...command]).then(() => true),
  "exclusive transactions": async (client, command) =>
    (await client.pipeline("BEGIN EXCLUSIVE", command, "COMMIT")).at(-1) === "OK",
};

for (const shard of [0, 1]) {
  for (const [name, write] of Object.entries(lockingWriters)) {
    test(`a large update of a divided bucket through shard ${shard} ends in slices beside ${name}`, async (t) => {
      const { all, call, attempts, count } = await start(t, 2);
      const ids = [3, 4, 5, 6, 7, 8];
      await call("BUCKET.INSERT", "b", "DOCS", ...ids.map((_id) => JSON.stringify({ _id })));
      assert.equal(await call("BUCKET.DIVIDE", "b"), "OK");
      const state = { isDone: false, written: 0 };
      const repeat = async (client: Client): Promise<void> => {
        const command = ["BUCKET.UPDATE", "b", '{"_id":{"$gt":2}}', '{"$inc":{"small":1}}'];
        while (!state.isDone) if (await write(client, command)) state.written++;
      };
      const writing = [0, 1].map((each) => repeat(all.connect(each)));
      const updated = all.connect(shard).call(large);
      await all.until(Promise.all([updated.finally(() => (state.isDone = true)), ...writing]));
      assert.deepEqual(attempts, [true, true, true]);
      assert.deepEqual(
        [await count({ large: 1 }), await count({ small: state.written })],
        ["8", "6"],
      );
    });
  }
}
