import assert from "node:assert/strict";
import { test } from "node:test";
import { serveDatabase } from "../../test/support/grpc-database.ts";
import { TcpRelay } from "../../test/support/tcp-relay.ts";
import { recordTransactRequests } from "../../test/support/transact-requests.ts";
import { until } from "../../test/support/until.ts";
import { CronosError } from "../base/errors.ts";
import type { Database } from "../engine/library/database-api.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import { defineWorkflow } from "../jobs/workflows/define-workflow.ts";
import { connect } from "./connect.ts";
import { RemoteDocumentSource } from "./remote-documents.ts";
import type { RemoteTransaction } from "../engine/library/async-transaction-api.ts";
import { createLibraryDatabase } from "../jobs/with-jobs.ts";

test("remote transact() applies all writes in all namespaces, and returns the result", async (t) => {
  const { remote, database } = await serveDatabase(t);
  await database.namespaces.create("shop");
  const left = await remote.transact(async (tx) => {
    await tx.keys().set("a", "1");
    await tx.keys("shop").hash.set("h", { f: "1" });
    await tx.zmap("shop").set("z", "1");
    const event = { topic: "mail", id: "1", at: 9e12, payload: "p" };
    await tx.events.publish({ ...event, meta: { to: "ann" } });
    assert.equal(await remote.keys.get("a"), undefined);
    assert.equal(await tx.keys("shop").exists("h"), 1);
    return tx.keys().increment("a", 4n);
  });
  assert.equal(left, 5n);
  assert.equal(String(await database.keys.get("a")), "5");
  assert.equal(String(await database.namespace("shop").zmap.get("z")), "1");
  assert.deepEqual({ ...(await database.events.get("mail", "1"))?.meta }, { to: "ann" });
  await remote.transact((tx) => tx.events.cancel({ topic: "mail", ids: ["1"] }));
  assert.equal((await database.events.listPending({ topic: "mail" })).items.length, 0);
});

test("remote transact() rethrows the function's error, and applies no writes", async (t) => {
  const { remote } = await serveDatabase(t);
  const refusal = new Error("Ann has not enough");
  let late: RemoteTransaction | undefined;
  const refused = remote.transact(async (tx) => {
    late = tx;
    await tx.keys().set("a", "1");
    throw refusal;
  });
  await assert.rejects(refused, (error) => error === refusal);
  assert.equal(await remote.keys.get("a"), undefined);
  await assert.rejects(async () => late?.keys().get("a"), { code: "CLOSED" });
  const local: Database = remote;
  await assert.rejects(
    local.transact((tx) => tx.now),
    { code: "INVALID_ARGUMENT" },
  );
  const wrong = { topic: "", id: "", at: 0, payload: "" };
  await assert.rejects(
    remote.transact((tx) => tx.events.publish(wrong)),
    { code: "INVALID_ARGUMENT" },
  );
  await assert.rejects(
    remote.transact((tx) => tx.events.ack("1")),
    { code: "NOT_FOUND" },
  );
});

test("remote transact() runs the function again after a conflict", async (t) => {
  const { remote } = await serveDatabase(t);
  let runs = 0;
  const run = async (tx: RemoteTransaction): Promise<void> => {
    const before = Number(await tx.keys().get("a"));
    if (++runs < 3) await remote.keys.increment("a");
    await tx.keys().set("a", `${(before || 0) + 10}`);
  };
  await remote.transact(run);
  assert.equal(runs, 3);
  assert.equal(String(await remote.keys.get("a")), "12");
  runs = 0;
  await assert.rejects(remote.transact(run, { tries: 2 }), { code: "CONFLICT" });
});

test("remote transact() does the work of an event once", async (t) => {
  const { remote, clock } = await serveDatabase(t);
  await remote.events.configureTopic("jobs", { retryBackoffMs: 1 });
  await remote.events.publish({ topic: "jobs", id: "1", at: 1, payload: "30" });
  const done = new Promise<number>((resolve) => {
    const worker = remote.events.work({ topic: "jobs", onFailure: () => {} }, async (event) => {
      await remote.transact(async (tx) => {
        await tx.keys().increment("paid", 30n);
        await tx.events.ack(event);
        if (event.attempt === 1) throw new Error("Something went wrong");
      });
      resolve(event.attempt);
    });
    t.after(() => worker.close());
  });
  while ((await remote.keys.get("paid")) === undefined) await clock.advance(10);
  assert.equal(await done, 2);
  assert.equal(String(await remote.keys.get("paid")), "30");
});

test("remote transact() settles an event as its handler would", async (t) => {
  const { remote, clock } = await serveDatabase(t);
  await remote.events.configureTopic("jobs", { retryBackoffMs: 1 });
  const ids = ["failed", "later"];
  for (const id of ids) await remote.events.publish({ topic: "jobs", id, at: 1, payload: "p" });
  const attempts: string[] = [];
  const worker = remote.events.work({ topic: "jobs" }, async (event) => {
    const isAgain = attempts.some((each) => each.startsWith(event.id));
    attempts.push(`${event.id} ${event.attempt}`);
    await remote.transact(async (tx) => {
      if (isAgain) await tx.events.ack(event);
      else if (event.id === "later") await tx.events.postpone(event, 1);
      else await tx.events.nack(event, "Bank is closed", { delayMs: 1 });
    });
  });
  t.after(() => worker.close());
  const isDone = async (id: string): Promise<boolean> => {
    return (await remote.events.eventState("jobs", id)) === "acknowledged";
  };
  while (!(await isDone("failed")) || !(await isDone("later"))) await clock.advance(10);
  assert.deepEqual(attempts.toSorted(), ["failed 1", "failed 2", "later 1", "later 1"]);
});

test("remote transact() fails if an operation that was not awaited fails", async (t) => {
  const { remote } = await serveDatabase(t);
  await remote.keys.set("ann", "1e3");
  const half = remote.transact(async (tx) => {
    await tx.keys().increment("bob", 30n);
    void tx.keys().increment("ann", -30n);
  });
  await assert.rejects(half, /integer/);
  assert.equal(await remote.keys.get("bob"), undefined);
  const unread = remote.transact(async (tx) => {
    const left = tx.keys().increment("bob", -30n) as unknown as bigint;
    if (left < 0n) throw new Error("Bob has not enough");
  });
  await assert.rejects(unread, /Result of keys\.increment\(\)/);
});

test("remote transact() rejects nesting, and its errors name the likely conflict", async (t) => {
  const { remote } = await serveDatabase(t);
  const nested = remote.transact(async () => remote.transact(async () => 1));
  await assert.rejects(nested, /Transactions cannot be nested/);
  const own = remote.transact(
    async (tx) => {
      await tx.keys().increment("ann");
      await remote.keys.increment("ann");
    },
    { tries: 2 },
  );
  await assert.rejects(own, /run 2 times; either other clients write that often, or its own/);
});

test("an exclusive remote transact() is not aborted by concurrent writes", async (t) => {
  const { remote } = await serveDatabase(t);
  const others: Promise<bigint>[] = [];
  const run = async (tx: RemoteTransaction): Promise<void> => {
    const before = Number((await tx.keys().get("n")) ?? 0);
    others.push(remote.keys.increment("n"));
    // This response arrives after the other request has reached the server.
    for (let count = 0; count < 20; count++) await tx.keys().get("n");
    await tx.keys().set("n", `${before + 10}`);
  };
  await assert.rejects(remote.transact(run, { tries: 1 }), { code: "CONFLICT" });
  await remote.transact(run, { tries: 1, exclusive: true });
  await Promise.all(others);
  assert.equal(String(await remote.keys.get("n")), "12");
});

test("remote transact() queues transactions beyond its limit, and starts none after close()", async (t) => {
  const { remote, database } = await serveDatabase(t);
  const ids = Array.from({ length: 200 }, (_, id) => `k${id}`);
  let open = 0;
  const set = async (id: string): Promise<void> => {
    await remote.transact(async (tx) => {
      await tx.keys().set(id, "1");
      open = Math.max(open, (await database.stats()).transactionsOpen);
    });
  };
  await Promise.all(ids.map(set));
  assert.ok(open > 1 && open <= 64, `${open} at a time`);
  assert.equal(await remote.keys.exists(...ids), ids.length);
  await remote.close();
  await assert.rejects(
    remote.transact((tx) => tx.keys().get("a")),
    { code: "CLOSED" },
  );
});

test("remote transact() applies each transaction once while connections are cut", async (t) => {
  const { address, database } = await serveDatabase(t);
  const relay = await TcpRelay.to(t, address);
  const remote = await connect(relay.address);
  t.after(() => remote.close());
  const cuts = new SeededRandom(3);
  let cutCount = 0;
  relay.cutWhen(() => {
    const isCut = cuts.below(15) === 0;
    if (isCut) cutCount++;
    return isCut;
  });
  for (let n = 0; n < 30; n++) {
    await remote.transact(async (tx) => {
      await tx.keys().increment(`done:${n}`);
      await tx.keys().increment("sum");
    });
  }
  relay.cutWhen(() => false);
  assert.ok(cutCount > 3);
  assert.equal(String(await database.keys.get("sum")), "30");
  for (let n = 0; n < 30; n++) assert.equal(String(await database.keys.get(`done:${n}`)), "1");
});

test("a remote transaction is rolled back when its connection is lost", async (t) => {
  const { address, database } = await serveDatabase(t);
  const relay = await TcpRelay.to(t, address);
  const remote = await connect(relay.address);
  t.after(() => remote.close());
  const lost = remote.transact(
    async (tx) => {
      await tx.keys().set("a", "1");
      assert.equal((await database.stats()).transactionsOpen, 1);
      relay.cutWhen(() => true);
      await tx.keys().set("b", "1");
    },
    { tries: 1 },
  );
  await assert.rejects(lost, { code: "UNAVAILABLE" });
  await until(async () => (await database.stats()).transactionsOpen === 0);
  assert.equal(await database.keys.exists("a", "b"), 0);
});

for (const step of ["begin", "write", "commit"] as const) {
  test(`remote transact() fails over if its node is not the leader at ${step}`, async (t) => {
    const former = await serveDatabase(t);
    const leader = await serveDatabase(t);
    const db = await connect([former.address, leader.address]);
    t.after(() => db.close());
    const { database } = former;
    const openSession = database.openSession.bind(database);
    database.openSession = () => {
      const refuse = (): never => {
        throw new CronosError("UNAVAILABLE", "This node does not lead");
      };
      return Object.assign(openSession(), { [step]: refuse });
    };
    await db.transact((tx) => tx.keys().increment("n"));
    assert.equal(String(await leader.database.keys.get("n")), "1");
    assert.equal(await database.keys.get("n"), undefined);
  });
}

for (const mode of ["database", "remote"] as const) {
  test(`${mode}: the commit waits for all calls of a helper that is not awaited`, async (t) => {
    const { database, remote } = await serveDatabase(t);
    const db: Database = mode === "remote" ? remote : createLibraryDatabase(database);
    await db.transact(async (tx: RemoteTransaction) => {
      const insert = async (_id: number) => tx.bucket("lines").insert({ _id });
      const insertAll = async () => {
        for (const id of [1, 2, 3]) await insert(id);
      };
      void insertAll();
    });
    assert.equal(await db.bucket("lines").count(), 3);
  });

  test(`${mode}: a handled error does not fail the transaction, whenever it arrives`, async (t) => {
    const { database, remote } = await serveDatabase(t);
    const db: Database = mode === "remote" ? remote : createLibraryDatabase(database);
    await db.keys.set("text", "a");
    await db.transact(async (tx: RemoteTransaction) => {
      await tx.keys().increment("commits");
      await Promise.all([1, 2, 3].map(() => tx.keys().increment("text"))).catch(() => {});
    });
    await db.transact(async (tx: RemoteTransaction) => {
      await tx.keys().increment("commits");
      const ignored = tx.keys().increment("text");
      ignored.catch(() => {});
    });
    await db.transact(async (tx: RemoteTransaction) => {
      await Promise.race([tx.keys().increment("commits"), tx.keys().increment("text")]);
    });
    await db.transact(async (tx: RemoteTransaction) => {
      const early = tx.keys().increment("text");
      await tx.keys().increment("commits");
      await assert.rejects(early);
    });
    assert.equal(String(await db.keys.get("commits")), "4");
  });
}

const later = (id: string) => ({ topic: "mail", id, in: 60_000, payload: "p" });
const aclNames = { isCommand: () => true, isCategory: () => true };

test("remote transact() sends begin with the first call, and events with the commit", async (t) => {
  const { remote } = await serveDatabase(t);
  const roundTrips = recordTransactRequests(t);
  await remote.transact(async (tx) => {
    await tx.bucket("stock").updateOne({ _id: 1 }, { $inc: { left: -1 } });
    await Promise.all([tx.bucket("orders").insert({}), tx.keys().increment("orders")]);
    await tx.events.publish(later("1"));
  });
  assert.deepEqual(roundTrips, [
    "begin bucket.updateOne",
    "bucket.insert keys.increment",
    "commit",
  ]);
  assert.equal((await remote.events.get("mail", "1"))?.id, "1");
});

test("remote transact() keeps the order of event operations, however they travel", async (t) => {
  const { remote } = await serveDatabase(t);
  await remote.transact(async (tx) => {
    await tx.keys().get("a");
    await tx.events.publish(later("cancelled"));
    await tx.events.cancel({ topic: "mail", prefix: "" });
    for (let n = 0; n < 100; n++) await tx.events.publish(later(String(n)));
  });
  const { items } = await remote.events.listPending({ topic: "mail", limit: 1_000 });
  const byOffset = items.toSorted((a, b) => a.partition - b.partition || a.offset - b.offset);
  assert.deepEqual(new Set(items.map(({ id }) => Number(id))), new Set(Array(100).keys()));
  for (const [at, { id, partition }] of byOffset.entries()) {
    const before = byOffset[at - 1];
    if (before?.partition === partition) assert.ok(Number(before.id) < Number(id));
  }
});

test("an event operation that the server refuses rejects at its await, not at commit", async (t) => {
  const { remote, database } = await serveDatabase(t);
  const catching = (refused: (tx: RemoteTransaction) => Promise<void>, code: string) => {
    return remote.transact(async (tx) => {
      await tx.keys().increment("done");
      await assert.rejects(refused(tx), { code });
    });
  };
  await catching((tx) => tx.eventsIn("none").publish(later("1")), "NOT_FOUND");
  await catching((tx) => tx.events.ack("1", { result: "x".repeat(5_000_000) }), "TOO_LARGE");
  await database.users.change("default", ["-event.publish"], aclNames);
  await catching((tx) => tx.events.publish(later("1")), "PERMISSION_DENIED");
  assert.equal(String(await remote.keys.get("done")), "3");
});

test("remote transact() applies nothing of an attempt whose early begin was refused", async (t) => {
  const { remote, database } = await serveDatabase(t);
  await database.users.change("default", ["-begin"], aclNames);
  const ignoring = remote.transact((tx) =>
    tx
      .keys()
      .set("a", "1")
      .catch(() => {}),
  );
  await assert.rejects(ignoring, { code: "PERMISSION_DENIED" });
  assert.equal(await remote.keys.get("a"), undefined);
});

for (const form of ["transact", "an unawaited call", "atomic"] as const) {
  test(`${form} starts a workflow although its shard was down while the connection was up`, async (t) => {
    const { remote } = await serveDatabase(t);
    const workflow = defineWorkflow("w", async (_flow, input: number) => input);
    const { mock } = t.mock.method(RemoteDocumentSource.prototype, "call");
    const down = new CronosError("UNAVAILABLE", "The process of shard 0 is down");
    for (const call of [0, 1, 2]) mock.mockImplementationOnce(() => Promise.reject(down), call);
    if (form === "atomic") await remote.atomic((tx) => [tx.workflows.start(workflow, "a", 0)]);
    else {
      await remote.transact(async (tx) => {
        const started = tx.workflows.start(workflow, "a", 0);
        if (form === "transact") await started;
      });
    }
    assert.equal(mock.callCount(), 4);
    assert.notEqual(await remote.workflows.get(workflow, "a"), undefined);
  });
}
