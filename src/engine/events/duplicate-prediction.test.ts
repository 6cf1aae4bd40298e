import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { respDatabase } from "../../../test/support/resp-database.ts";
import type { RespConnection } from "../../../test/support/resp-connection.ts";
import { DuplicatePredictor } from "./duplicate-prediction.ts";

const ok = "+OK\r\n";
const queued = "+QUEUED\r\n";
const duplicate = "+DUPLICATE\r\n";
const publish = (id: string, more = ""): string => `EVENT.PUBLISH t ${id} IN 600000 x${more}`;

async function clients(t: TestContext): Promise<[RespConnection, RespConnection]> {
  const database = await respDatabase();
  t.after(() => database.close());
  const both = [await database.connect(), await database.connect()] as const;
  both[0].ask("BEGIN", publish("old"), "COMMIT");
  await both[0].expect(ok + queued + ok);
  return [...both];
}

test("published() predicts duplicates unless the transaction has changed the event", () => {
  const expected = DuplicatePredictor.of({});
  assert.equal(expected.published("t", "a", false), "new");
  assert.equal(expected.published("t", "a", false), "known");
  assert.equal(expected.published("t", "b", true), "known");
  expected.changed({ topic: "t", ids: ["a"] });
  assert.equal(expected.published("t", "a", true), "unsure");
  assert.equal(expected.published("t", "c", false), "new");
  expected.changed({ topic: "t", prefix: "x" });
  assert.equal(expected.published("t", "d", false), "unsure");
  assert.equal(expected.published("u", "d", false), "new");
});

test("EVENT.PUBLISH inside BEGIN reports a duplicate id", async (t) => {
  const [a] = await clients(t);
  a.ask("BEGIN", publish("old"), publish("new"), publish("new"), publish("old", " REPLACE"));
  await a.expect(ok + duplicate + queued + duplicate + queued);
  await a.check("COMMIT", ok);
  await a.check("EVENT.CANCEL t old new", ":2\r\n");
  a.ask("BEGIN", publish("old"), "COMMIT");
  await a.expect(ok + queued + ok);
});

test("COMMIT fails if an earlier duplicate check no longer holds", async (t) => {
  const [a, b] = await clients(t);
  const conflict = "Transaction not committed due to conflict with another transaction";
  const refusal = `-NOT_COMMITTED ${conflict}: event new of topic t\r\n`;
  a.ask("BEGIN", "SET k 1", publish("new"));
  await a.expect(ok + ok + queued);
  b.ask("BEGIN", publish("new"), "COMMIT");
  await b.expect(ok + queued + ok);
  await a.check("COMMIT", refusal);
  a.ask("BEGIN", "SET k 1", publish("new"));
  await a.expect(ok + ok + duplicate);
  await b.check("EVENT.CANCEL t new", ":1\r\n");
  await a.check("COMMIT", refusal);
  await a.check("GET k", "$-1\r\n");
});

test("an event is cancelled and published anew in one transaction", async (t) => {
  const [a, b] = await clients(t);
  a.ask("BEGIN", "EVENT.CANCEL t old", publish("old"), "COMMIT");
  await a.expect(ok + queued + queued + ok);
  b.ask("BEGIN", "EVENT.RESCHEDULE t IN 700000 old", publish("old"), "COMMIT");
  await b.expect(ok + queued + queued);
  assert.match(await b.line(), /^-DUPLICATE Event old of topic t exists already: nothing was/);
});
