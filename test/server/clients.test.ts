/** Tests listing and disconnecting the clients of every protocol. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { connect } from "../../src/client/connect.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { GrpcCaller } from "../support/grpc-caller.ts";
import { until, untilEqual } from "../support/until.ts";
import { listClients, startInProcessServer } from "../support/in-process-server.ts";
import type { InProcessServer } from "../support/in-process-server.ts";

/** A connection or stream that a client keeps open. */
interface Opened {
  /** The fields that CLIENT LIST is expected to show. */
  readonly shown: Readonly<Record<string, string>>;
  /** Returns the reason why it was closed, or undefined while it is open. */
  readonly ended: () => string | undefined;
}

type Open = (server: InProcessServer, user: string, t: TestContext) => Promise<Opened>;

const basic = (user: string): string => `Basic ${Buffer.from(`${user}:x`).toString("base64")}`;

function overHttp(path: string, shown: Opened["shown"]): Open {
  return async (server, user) => {
    let ended: string | undefined;
    const headers = { authorization: basic(user) };
    const response = await fetch(`${server.http}${path}`, { headers });
    assert.equal(response.status, 200);
    response.text().then(
      (text) => (ended = text),
      (error: unknown) => (ended = String(error)),
    );
    return { shown: { protocol: "http", ...shown }, ended: () => ended };
  };
}

function overGrpc(
  [service, method]: readonly ["EventService" | "DataService", string],
  request: object,
  shown: Opened["shown"],
): Open {
  return async (server, user, t) => {
    const caller = new GrpcCaller(server.grpc, { authorization: basic(user) });
    t.after(() => caller.close());
    const stream = caller.stream(service, method);
    let ended: string | undefined;
    stream.on("error", (error) => (ended = String(error)));
    stream.on("data", () => {});
    stream.write(request);
    return { shown: { protocol: "grpc", cmd: method, ...shown }, ended: () => ended };
  };
}

function overResp(commands: readonly string[], shown: Opened["shown"]): Open {
  return async (server, user) => {
    const client = await server.connect();
    let ended: string | undefined;
    client.ask(`AUTH ${user} x`, ...commands);
    await client.expect("+OK\r\n");
    void client.closed.then(() => (ended = client.received || "closed"));
    return { shown: { protocol: "resp", ...shown }, ended: () => ended };
  };
}

const subscribe = { topic: "jobs", consumer_group: "w", partition_id: -1 };
const jobs = { topics: "jobs", groups: "w" };

const kinds: Readonly<Record<string, Open>> = {
  "subscription over RESP": overResp(["EVENT.SUBSCRIBE jobs GROUP w"], jobs),
  "EVENT.TAKE that waits": overResp(["EVENT.TAKE jobs GROUP w BLOCK 0"], { ...jobs, flags: "b" }),
  "subscription over gRPC": overGrpc(["EventService", "Subscribe"], subscribe, jobs),
  "subscription over HTTP": overHttp("/api/v1/topics/jobs/subscribe?group=w", {
    ...jobs,
    cmd: "GET:/api/v1/topics/:topic/subscribe",
  }),
};

/** Long-lived calls other than consumers. */
const others: Readonly<Record<string, Open>> = {
  "stream of events to publish": overGrpc(["EventService", "PublishStream"], {}, {}),
  "transaction over gRPC": overGrpc(
    ["DataService", "Transact"],
    { operation: "begin" },
    {
      tx: "open",
      "tx-age": "0",
    },
  ),
  "transaction over RESP": overResp(["BEGIN"], { tx: "open" }),
  "stream of time series": overHttp("/query?db=d&stream=ndjson&q=SELECT+v+FROM+m", {
    cmd: "GET:/query",
  }),
};

async function fixture(t: TestContext) {
  // In real time, ages would vary and an idle exclusive transaction would end after a second.
  const clock = new SimulatedClock(Date.now());
  const server = await startInProcessServer(t, {}, clock);
  const admin = await server.administer();
  await admin.check("ACL SETUSER bob on >x ~* &* +@all", "+OK\r\n");
  const body = new URLSearchParams({ q: "CREATE DATABASE d; GRANT READ ON d TO bob" });
  await (await fetch(`${server.http}/query`, { method: "POST", body })).text();
  const find = async (shown: Opened["shown"]) => {
    const all = await listClients(admin, "USER bob");
    return all.find((client) => {
      return Object.entries(shown).every(([name, value]) => client[name] === value);
    });
  };
  const open = async (kind: Open) => {
    const opened = await kind(server, "bob", t);
    await until(() => find(opened.shown), { explain: () => JSON.stringify(opened.shown) });
    return opened;
  };
  /** Opens the clients sequentially, because they are all looked up over one connection. */
  const openAll = async (all: readonly Open[]) => {
    const opened: Opened[] = [];
    for (const kind of all) opened.push(await open(kind));
    return opened;
  };
  return { server, clock, admin, open, openAll, find };
}

async function stats({ http }: InProcessServer) {
  const text = await (await fetch(`${http}/metrics`)).text();
  const gauge = (name: string): number => {
    return Number(new RegExp(`^cronosdb_${name} (\\d+)$`, "m").exec(text)?.[1]);
  };
  return { eventsInFlight: gauge("events_in_flight"), deadLetters: gauge("dead_letters") };
}

test("CLIENT LIST and KILL on the admin port cover clients of every protocol", async (t) => {
  const { admin, open, find } = await fixture(t);
  for (const [name, kind] of Object.entries({ ...kinds, ...others })) {
    const opened = await open(kind);
    const client = await find(opened.shown);
    assert.equal(client?.["user"], "bob", name);
    await admin.check(`CLIENT KILL ID ${client?.["id"]} USER bob`, ":1\r\n");
    await until(() => opened.ended() !== undefined, { explain: () => `No end of ${name}` });
    assert.equal(await find(opened.shown), undefined, name);
  }
});

const changes: Readonly<Record<string, string>> = {
  deleted: "ACL DELUSER bob",
  "not allowed to consume": "ACL SETUSER bob -event.subscribe -event.ack -event.take",
  "not allowed to read the topic": "ACL SETUSER bob resetkeys ~other",
};

for (const [change, command] of Object.entries(changes)) {
  test(`a consumer ends at once when its user is ${change}`, async (t) => {
    const { admin, openAll } = await fixture(t);
    const opened = await openAll(Object.values(kinds));
    admin.ask(command);
    await admin.line();
    for (const [at, { ended }] of opened.entries()) {
      const explain = (): string => `No end of ${Object.keys(kinds)[at]}`;
      await until(() => ended() !== undefined, { explain });
    }
  });
}

test("open HTTP and gRPC calls end when their user is disabled", async (t) => {
  const { clock, admin, openAll } = await fixture(t);
  const wanted = Object.entries({ ...kinds, ...others }).filter(([name]) => {
    return !/RESP|TAKE/.test(name);
  });
  const opened = await openAll(wanted.map(([, kind]) => kind));
  await admin.check("ACL SETUSER bob off", "+OK\r\n");
  // Queries get a short grace period, because a query may have changed its own user.
  await clock.advance(1_000);
  for (const [at, { ended }] of opened.entries()) {
    await until(() => ended() !== undefined, { explain: () => `No end of ${wanted[at]?.[0]}` });
  }
});

test("rules that do not concern a consumer leave it alone", async (t) => {
  const { clock, admin, openAll, find } = await fixture(t);
  const opened = await openAll(Object.values(kinds));
  await admin.check("ACL SETUSER bob -set -event.publish", "+OK\r\n");
  await clock.advance(1_000);
  for (const { shown, ended } of opened) {
    assert.notEqual(await find(shown), undefined);
    assert.equal(ended(), undefined);
  }
});

test("a worker from connect() keeps running when unrelated rules of its user change", async (t) => {
  const { server, admin } = await fixture(t);
  const db = await connect(server.grpc, { username: "bob", password: "x" });
  t.after(() => db.close());
  const seen: string[] = [];
  const worker = db.events.work({ topic: "jobs", group: "w" }, async ({ id, attempt }) => {
    if (id === "a") await admin.check("ACL SETUSER bob -set", "+OK\r\n");
    seen.push(`${id} ${attempt}`);
  });
  for (const id of ["a", "b"]) await db.events.publish({ topic: "jobs", id, at: 1, payload: "x" });
  await until(() => seen.length === 2);
  await worker.close();
  assert.deepEqual(seen.toSorted(), ["a 1", "b 1"]);
  const { eventsInFlight, deadLetters } = await stats(server);
  assert.deepEqual({ eventsInFlight, deadLetters }, { eventsInFlight: 0, deadLetters: 0 });
});

test("the events of a killed client go to another client", async (t) => {
  const { server, admin, open, find } = await fixture(t);
  const opened = await open(kinds["subscription over gRPC"] as Open);
  const worker = await server.connect();
  for (const id of ["a", "b"]) {
    worker.ask(`EVENT.PUBLISH jobs ${id} IN 0 x`);
    await worker.match(/duplicate[^]*\r\n$/);
  }
  await untilEqual(async () => (await stats(server)).eventsInFlight, 2);
  const { id } = (await find(opened.shown)) ?? {};
  await admin.check(`CLIENT KILL ID ${id}`, ":1\r\n");
  worker.ask("EVENT.TAKE jobs GROUP w BLOCK 0");
  // One of the events was in progress, so it waits for its next attempt.
  await worker.match(/\r\n:1\r\n\*16\r\n[^]*\r\n[ab]\r\n/);
});

test("REVOKE ends a stream over RESP and HTTP", async (t) => {
  const { server, admin, open } = await fixture(t);
  await admin.check("ACL SETUSER default >root", "+OK\r\n");
  const http = await open(others["stream of time series"] as Open);
  const client = await server.connect();
  await client.check("AUTH bob x", "+OK\r\n");
  client.ask(["SERIES.STREAM", "d", "SELECT v FROM m"]);
  await client.match(/stream-1\r\n$/);
  const q = "REVOKE READ ON d FROM bob";
  const body = new URLSearchParams({ q });
  const answer = await fetch(`${server.http}/query?u=default&p=root`, { method: "POST", body });
  assert.doesNotMatch(await answer.text(), /error/);
  await client.match(/series\.ended[^]*not authorized/);
  await until(() => http.ended()?.includes("not authorized") === true);
});

test("a transaction is run again when the rules of its user were changed", async (t) => {
  const { server, admin } = await fixture(t);
  const client = await server.connect();
  await client.check("AUTH bob x", "+OK\r\n");
  client.ask("BEGIN", "SET a 1");
  await client.expect("+OK\r\n+OK\r\n");
  await admin.check("ACL SETUSER bob +get >y", "+OK\r\n");
  await client.check("COMMIT", "+OK\r\n");
  client.ask("BEGIN", "SET a 2");
  await client.expect("+OK\r\n+OK\r\n");
  await admin.check("ACL SETUSER bob -set", "+OK\r\n");
  client.ask("COMMIT");
  assert.match(await client.line(), /^-NOT_COMMITTED .*rules of its user were changed/);
  await client.check("GET a", "$1\r\n1\r\n");

  const db = await connect(server.grpc, { username: "bob", password: "x" });
  t.after(() => db.close());
  let tries = 0;
  const done = db.transact(async (tx) => {
    await tx.keys().hash.set("h", { f: "1" });
    if (++tries === 1) await admin.check("ACL SETUSER bob -hset", "+OK\r\n");
  });
  await assert.rejects(done, { code: "PERMISSION_DENIED" });
  assert.equal(tries, 1);
  await client.check("EXISTS h", ":0\r\n");
});

test("BEGIN EXCLUSIVE shows which clients it blocks, and its timeout is logged", async (t) => {
  const { server, clock, admin } = await fixture(t);
  const holder = await server.connect();
  const writer = await server.connect();
  await holder.check("BEGIN EXCLUSIVE", "+OK\r\n");
  writer.ask("SET a 1");
  const published = fetch(`${server.http}/api/v1/topics/t/events`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ id: "a", at: 1, payload: "x" }),
  });
  const grpc = new GrpcCaller(server.grpc);
  t.after(() => grpc.close());
  const configured = grpc.call("TopicService", "ConfigureTopic", { topic: "u" });
  const waiting = async () => (await listClients(admin)).filter(({ flags }) => flags === "b");
  await until(async () => (await waiting()).length === 3);
  const holders = (await listClients(admin)).filter(({ tx }) => tx === "exclusive");
  assert.equal(holders.length, 1);
  assert.deepEqual((await waiting()).map(({ protocol }) => protocol).toSorted(), [
    "grpc",
    "http",
    "resp",
  ]);
  admin.ask("INFO clients");
  await admin.match(/blocked_clients:3\r\n/);
  // PING keeps the connection alive but does not extend the transaction.
  for (let pings = 0; pings < 5; pings++) {
    await holder.check("PING", "+PONG\r\n");
    assert.equal(writer.received, "");
    await clock.advance(200);
  }
  await writer.expect("+OK\r\n");
  await Promise.all([published, configured]);
  const line =
    /^Exclusive transaction exceeded its time limit: client \d+ of RESP at .* for 1\.\d s$/;
  assert.ok(
    server.logged.some((text) => line.test(text)),
    server.logged.join("\n"),
  );
  admin.ask("SLOWLOG GET");
  await admin.match(/SET\r\n\$1\r\na\r\n\$1\r\n1\r\n/);
  const metrics = await (await fetch(`${server.http}/metrics`)).text();
  assert.match(metrics, /cronosdb_resp_command_duration_seconds_bucket\{le="0\.5"\} \d+/);
});

test("an exclusive transaction of connect() is shown, and ended, like one of RESP", async (t) => {
  const { server, clock, admin } = await fixture(t);
  const db = await connect(server.grpc);
  t.after(() => db.close());
  const client = await server.connect();
  const run = db.transact(
    async (tx) => {
      await tx.keys().set("a", "1");
      client.ask("BEGIN EXCLUSIVE");
      await until(async () => (await listClients(admin)).some(({ flags }) => flags === "b"));
      const [holder] = (await listClients(admin, "PROTOCOL grpc")).filter(({ tx: state }) => {
        return state === "exclusive";
      });
      // Wait long enough for the transaction to appear in the slow log.
      await clock.advance(20);
      await admin.check(`CLIENT KILL ID ${holder?.["id"]}`, ":1\r\n");
      await client.expect("+OK\r\n");
      // Roll back, or this transaction would block the check of whether the first one committed.
      await client.check("ROLLBACK", "+OK\r\n");
    },
    { exclusive: true, tries: 1 },
  );
  await assert.rejects(run);
  await client.check("EXISTS a", ":0\r\n");
  admin.ask("SLOWLOG GET");
  await admin.match(/BEGIN\r\n\$9\r\nEXCLUSIVE\r\n/);
});

test("CLIENT PAUSE on the admin port blocks writes of every protocol", async (t) => {
  const { server, clock, admin } = await fixture(t);
  await admin.check("CLIENT PAUSE 60000 WRITE", "+OK\r\n");
  const grpc = new GrpcCaller(server.grpc);
  t.after(() => grpc.close());
  const client = await server.connect();
  client.ask("SET a 1");
  const db = await connect(server.grpc);
  t.after(() => db.close());
  await db.atomic((tx) => [tx.keys().get("a"), tx.bucket("b").findOne({})]);
  let answered = 0;
  const count = (): number => answered++;
  const writes = [
    db.atomic((tx) => [tx.keys().get("a"), tx.keys().set("b", "1")]).then(count),
    fetch(`${server.http}/write?db=d`, { method: "POST", body: "m v=1" }).then(count),
    grpc.call("TopicService", "ConfigureTopic", { topic: "u" }).then(count),
  ];
  const read = await fetch(`${server.http}/api/v1/topics`);
  assert.equal(read.status, 200);
  await grpc.call("TopicService", "ListTopics");
  // Wait until the writes have arrived.
  await until(async () => {
    const commands = (await listClients(admin)).map(({ cmd }) => cmd);
    return ["set", "POST:/write", "ConfigureTopic"].every((each) => commands.includes(each));
  });
  await clock.advance(59_000);
  await grpc.roundTrip();
  assert.equal(answered, 0);
  assert.equal(client.received, "");
  await admin.check("CLIENT UNPAUSE", "+OK\r\n");
  await client.expect("+OK\r\n");
  await Promise.all(writes);
});
