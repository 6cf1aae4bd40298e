import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import { LocalRespClient } from "../../../../test/support/local-resp-client.ts";

async function start(t: TestContext) {
  const fixture = await EngineFixture.start(t);
  const producer = new LocalRespClient(fixture.engine, fixture.clock);
  const worker = new LocalRespClient(fixture.engine, fixture.clock);
  const take = async (): Promise<string> => {
    const taken = await worker.call("EVENT.TAKE", "t", "GROUP", "workers", "BLOCK", "0");
    return String(taken?.[0]?.[0]);
  };
  const result = async (...more: string[]) => {
    return String(await producer.call("EVENT.RESULT", "t", "a", ...more));
  };
  await producer.call("EVENT.PUBLISH", "t", "a", "IN", "0", "x");
  return { fixture, producer, worker, result, delivery: await take() };
}

test("EVENT.RESULT waits for progress and for the result", async (t) => {
  const { producer, worker, result, delivery } = await start(t);
  const progress = result("BLOCK", "0", "UPDATES", "0");
  assert.equal(await worker.call("EVENT.PROGRESS", delivery, "half"), "1");
  assert.equal(await progress, "state,running,result,,progress,half,updates,1,error,");
  const end = result("BLOCK", "0");
  assert.match(String(await worker.call("EVENT.ACK", delivery, "RESULT")), /syntax error/);
  assert.equal(await worker.call("EVENT.ACK", delivery, "result", "42"), "1");
  assert.match(await end, /^state,acknowledged,result,42,/);
  assert.equal(await worker.call("EVENT.PROGRESS", delivery, "late"), "0");
  assert.equal(await producer.call("EVENT.RESULT", "t", "unknown", "BLOCK", "0"), undefined);
});

for (const [word, state] of [
  ["FINAL", "dead"],
  ["final", "retrying"],
] as const) {
  test(`after EVENT.NACK with the last word ${word} an event is ${state}`, async (t) => {
    const { worker, result, delivery } = await start(t);
    assert.equal(await worker.call("EVENT.NACK", delivery, "Not", word), "1");
    assert.ok((await result()).startsWith(`state,${state},`));
  });
}

test("EVENT.PUBLISH debounces without revoking the running delivery", async (t) => {
  const { fixture, producer, worker, result, delivery } = await start(t);
  const options = ["REPLACE", "UNLESS-RUNNING", "MAXWAIT", "100", "KEEPTIME"];
  await producer.call("EVENT.PUBLISH", "t", "a", "IN", "5000", "y", ...options);
  assert.equal(await worker.call("EVENT.ACK", delivery), "1");
  await fixture.advance(100);
  assert.match(await result(), /^state,ready,/);
});

test("EVENT.POSTPONE with KEY also holds the other events of the key", async (t) => {
  const { fixture, worker } = await start(t);
  await fixture.events.limitGroup("workers", "t", { perKey: { tag: "user", concurrency: 1 } });
  for (const id of ["b", "c"]) await fixture.publish(id, fixture.now, { meta: { user: "ann" } });
  const take = async () => {
    await fixture.waitForIdle();
    return (await worker.call("EVENT.TAKE", "t", "GROUP", "workers"))?.[0]?.[0];
  };
  const delivery = String(await take());
  assert.match(String(await worker.call("EVENT.POSTPONE", delivery, "1", "KY")), /syntax error/);
  assert.equal(await worker.call("EVENT.POSTPONE", delivery, "500", "KEY"), "1");
  assert.equal(await take(), undefined);
  await fixture.advance(500);
  assert.notEqual(await take(), undefined);
});

test("EVENT.RESULT returns the stack trace that EVENT.NACK has stored", async (t) => {
  const { worker, result, delivery } = await start(t);
  await worker.call("EVENT.NACK", delivery, "No money", "STACK", "in charge()", "FINAL");
  assert.match(await result(), /^state,dead,.*,error,No money,stack,in charge\(\)$/);
});
