import assert from "node:assert/strict";
import { test } from "node:test";
import { serveDatabase } from "../../test/support/grpc-database.ts";
import { TcpRelay } from "../../test/support/tcp-relay.ts";
import { recordTransactRequests } from "../../test/support/transact-requests.ts";
import { defineJob } from "../jobs/define-job.ts";
import { defineWorkflow } from "../jobs/workflows/define-workflow.ts";
import { connect } from "./connect.ts";
import { requestOf } from "./transaction-requests.ts";
import { encodeTransactionRequest, TransactionStream } from "./transaction-stream.ts";

const ship = defineJob<number>("ship");
const names = { isCommand: () => true, isCategory: () => true };

test("remote atomic() and flow.atomic() take one request each", async (t) => {
  const { remote } = await serveDatabase(t);
  const roundTrips = recordTransactRequests(t);
  await remote.atomic((tx) => [tx.bucket("b").insert({}), tx.jobs.add(ship, 1)]);
  const flow = defineWorkflow("f", (it) => it.atomic("a", (tx) => [tx.bucket("b").count()]));
  const worker = remote.workflows.work(flow);
  assert.deepEqual(await (await remote.workflows.start(flow, "1", undefined)).result(), [1]);
  await worker.close();
  assert.deepEqual(roundTrips, ["atomic", "atomic"]);
});

test("remote atomic() is applied once after a lost reply, and has the same results", async (t) => {
  const { address, database } = await serveDatabase(t);
  const relay = await TcpRelay.to(t, address);
  const remote = await connect(relay.address);
  t.after(() => remote.close());
  await database.bucket("b").insert({ _id: 1, text: "only in the reply" });
  const roundTrips = recordTransactRequests(t);
  let cuts = 0;
  relay.cutWhen((passing) => passing.includes("only in the reply") && cuts++ < 2);
  const [count, document, id, job] = await remote.atomic((tx) => [
    tx.keys().increment("n"),
    tx.bucket("b").findOneAndDelete({ _id: 1 }),
    tx.bucket("b").insert({}),
    tx.jobs.add(ship, 1, { in: 1_000 }),
  ]);
  assert.deepEqual([count, document], [1n, { _id: 1, text: "only in the reply" }]);
  assert.deepEqual(await database.bucket("b").distinct("_id"), [id]);
  const { items } = await database.events.listPending({ topic: "ship" });
  assert.deepEqual(
    items.map((each) => each.id),
    [job.id],
  );
  assert.deepEqual([roundTrips.filter((it) => it === "atomic").length, cuts], [1, 3]);
});

test("remote atomic() makes its calls one by one on a server of an earlier release", async (t) => {
  const { remote } = await serveDatabase(t);
  const { send } = TransactionStream.prototype;
  const marker = encodeTransactionRequest(requestOf("atomic")).subarray(0, 8);
  let refusals = 0;
  t.mock.method(
    TransactionStream.prototype,
    "send",
    function (this: TransactionStream, bytes: Buffer) {
      if (!marker.equals(bytes.subarray(0, 8))) return send.call(this, bytes);
      refusals++;
      const message = { text: 'Call "atomic": no such operation' };
      return Promise.resolve({ code: { text: "INVALID_ARGUMENT" }, message });
    },
  );
  const first = (): Promise<unknown> =>
    remote.atomic((tx) => [tx.keys().increment("n").expect(1)], { tries: 1 });
  assert.deepEqual(await first(), [1n]);
  await assert.rejects(first(), { code: "EXPECTATION_FAILED", message: /^Call 0/ });
  assert.deepEqual([String(await remote.keys.get("n")), refusals], ["1", 1]);
});

test("remote atomic() checks the permissions of each call, and limits its results", async (t) => {
  const { database, remote } = await serveDatabase(t);
  await remote.keys.set("a-large", Buffer.alloc(3_000_000));
  await database.users.change("default", ["resetkeys", "~a*"], names);
  await assert.rejects(
    remote.atomic((tx) => [tx.keys().set("a", "1"), tx.keys().get("b")]),
    { code: "PERMISSION_DENIED", message: /^Call 1/ },
  );
  await assert.rejects(
    remote.atomic((tx) => [tx.keys().set("a", "1"), ...[1, 2].map(() => tx.keys().get("a-large"))]),
    { code: "TOO_LARGE", message: /^Call 2/ },
  );
  assert.equal(await remote.keys.get("a"), undefined);
});

test("remote atomic() fails with a known outcome if no server can be reached", async (t) => {
  const { address } = await serveDatabase(t);
  const relay = await TcpRelay.to(t, address);
  const remote = await connect(relay.address);
  t.after(() => remote.close());
  relay.refuse();
  relay.cutWhen(() => true);
  await assert.rejects(remote.keys.get("a"));
  const failed = remote.atomic((tx) => [tx.keys().set("a", "1")], { retryMs: 0 });
  await assert.rejects(failed, { code: "UNAVAILABLE", message: /^(?!.*not known)/ });
});

test("close() waits for remote atomic() calls, also for those that have not been sent", async (t) => {
  const { database, remote } = await serveDatabase(t);
  for (let n = 0; n < 100; n++) void remote.atomic((tx) => [tx.keys().increment("n")]);
  await remote.close();
  assert.equal(String(await database.keys.get("n")), "100");
});

test("remote atomic() starts a workflow once if the connection is lost while it reads the run", async (t) => {
  const { address, database } = await serveDatabase(t);
  const relay = await TcpRelay.to(t, address);
  const remote = await connect(relay.address);
  t.after(() => remote.close());
  const flow = defineWorkflow("f", async () => 1);
  let phase = "before";
  relay.cutWhen((passing) => {
    if (phase === "before" && passing.includes("the-run")) phase = "outage";
    if (phase !== "outage") return false;
    if (passing.includes("rollback")) phase = "after";
    return passing.includes("the-run") || phase === "after";
  });
  await remote.atomic((tx) => [
    tx.keys().increment("n"),
    tx.workflows.start(flow, "the-run", undefined),
  ]);
  assert.deepEqual([String(await database.keys.get("n")), phase], ["1", "after"]);
});
