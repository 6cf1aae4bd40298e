import assert from "node:assert/strict";
import { test } from "node:test";
import { serveFakeEvents } from "../../test/support/grpc-fixture.ts";
import { until } from "../../test/support/until.ts";
import { isCronosError } from "../base/errors.ts";
import { connect } from "./connect.ts";

test("connect rejects when no server answers in time", async () => {
  const connecting = connect("127.0.0.1:1", { timeoutMs: 50 });
  await assert.rejects(connecting, (error) => isCronosError(error, "UNAVAILABLE"));
});

const addresses = ["http://localhost:8080", "localhost", "a b:1", "", ":9000", 9000] as const;
for (const address of addresses) {
  test(`connect refuses ${JSON.stringify(address)} as an address`, async () => {
    const connecting = Reflect.apply(connect, undefined, [address]) as Promise<unknown>;
    await assert.rejects(connecting, { code: "INVALID_ARGUMENT", message: /"host:port".*: got / });
  });
}

test("close ends the subscriptions and may be called twice", async (t) => {
  const { listener, events } = await serveFakeEvents(t);
  const database = await connect(listener.address);
  const next = database.events.subscribe({ topic: "t" })[Symbol.asyncIterator]().next();
  await until(() => events.encodedSubscriptions.length > 0);
  await database.close();
  await database.close();
  assert.equal((await next).done, true);
  const asked = database.series("db").query("SHOW DATABASES");
  await assert.rejects(asked, (error) => isCronosError(error, "CLOSED"));
});
