/** Tests that a small write overtakes the large requests of other clients while the log is behind. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { bson, mongoFixture } from "../../test/support/mongo-fixture.ts";
import { respFixture } from "../../test/support/resp-fixture.ts";
import { until } from "../../test/support/until.ts";
import type { Engine } from "../engine/engine.ts";

const protocols = {
  async RESP(t: TestContext) {
    const fixture = await respFixture();
    t.after(() => fixture.close());
    const write = async (key: string, value: string): Promise<boolean> => {
      const connection = await fixture.connect();
      connection.ask(["PUT", key, value]);
      return (await connection.line()) === "+OK";
    };
    return { log: fixture.log, engine: fixture.server.engine as Engine, write };
  },
  async MongoDB(t: TestContext) {
    const fixture = await mongoFixture();
    t.after(() => fixture.close());
    const write = async (_id: string, value: string): Promise<boolean> => {
      const reply = await fixture.connect().ask({ insert: "c", documents: [bson({ _id, value })] });
      return reply?.["n"] === 1;
    };
    await write("first", "");
    return { log: fixture.log, engine: fixture.engine, write };
  },
};

for (const [name, start] of Object.entries(protocols)) {
  test(`a large request waits for the log, and a small one overtakes it: ${name}`, async (t) => {
    const { log, engine, write } = await start(t);
    const { shard } = engine.shardParts;
    log.hold();
    shard.run((tx) => tx.put("backlog", Buffer.alloc(9 * 2 ** 20)));
    const { written } = shard;
    const checks = t.mock.method(shard, "backpressure").mock;
    const large = write("large", "x".repeat(100_000));
    await until(() => checks.callCount() > 0);
    const writtenBeforeSmall = shard.written - written;
    const small = write("small", "x");
    await until(() => shard.written - written > writtenBeforeSmall);
    log.release();
    assert.deepEqual([writtenBeforeSmall, await small, await large], [0, true, true]);
  });
}
