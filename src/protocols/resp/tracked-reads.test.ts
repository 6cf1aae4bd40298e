/** Tests the reads of a client with CLIENT TRACKING that take several time slices. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { respDatabase } from "../../../test/support/resp-database.ts";
import { Scheduler } from "../../ports/scheduler.ts";

/** These take more steps than one slice has. */
const elements = Array.from({ length: 100 }, (_, at) => String(at).padEnd(64 * 1024));

for (const mode of ["ON", "ON BCAST", "ON OPTIN"]) {
  test(`with CLIENT TRACKING ${mode}, a write during a read invalidates after the reply`, async (t) => {
    const database = await respDatabase();
    t.after(() => database.close());
    const [client, other] = [database.pipe(), database.pipe()];
    await other.call(["RPUSH", "list", ...elements]);
    await client.pipeline("HELLO 3", `CLIENT TRACKING ${mode}`);
    if (mode === "ON OPTIN") await client.call("CLIENT CACHING YES");
    const { join } = Scheduler.prototype;
    let pushesBeforeReply: number | undefined;
    t.mock.method(Scheduler.prototype, "join").mock.mockImplementationOnce(function (
      this: Scheduler,
    ) {
      const resume = join.call(this);
      return async () => {
        await other.pipeline("LSET list -1 new", "PING");
        pushesBeforeReply = client.pushes.length;
        await resume();
      };
    });
    const read = (await client.call("LRANGE list 0 -1")) as string[];
    assert.deepEqual([read.at(-1) === elements.at(-1), pushesBeforeReply], [true, 0]);
    await client.call("PING");
    assert.deepEqual(client.pushes[0], ["invalidate", ["list"]]);
  });
}

test("a read does not pause if its invalidations go to another connection", async (t) => {
  const database = await respDatabase();
  t.after(() => database.close());
  const [client, other] = [database.pipe(), database.pipe()];
  await other.call(["RPUSH", "list", ...elements]);
  await client.call(`CLIENT TRACKING ON REDIRECT ${String(await other.call("CLIENT ID"))}`);
  const join = t.mock.method(Scheduler.prototype, "join").mock;
  assert.equal((await client.call("LRANGE list 0 -1"))?.length, elements.length);
  assert.equal(join.callCount(), 0);
});
