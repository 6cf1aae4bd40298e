import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "../../engine/open/open.ts";
import { parseQuery } from "../../influxql/parse.ts";
import { createServer } from "./http-server.ts";
import { routes } from "./routes.ts";

const names = { isCommand: () => true, isCategory: () => true };

/** Creates an in-memory database and an HTTP server that does not listen on a socket. */
async function served() {
  const db = await open(":memory:");
  const server = createServer({
    host: "127.0.0.1",
    port: 0,
    routes,
    onFault: (fault) => assert.fail(fault),
    backend: {
      events: db.events,
      eventsOf: (namespace) => db.eventsOf(namespace),
      users: db.users,
      encoded: db.encoded,
      stats: db,
      clock: db.clock,
      notReady: () => undefined,
      metrics: async () => ({ contentType: "text/plain", text: "" }),
    },
  });
  return { db, server };
}

test("HTTP requires a user's credentials and enforces the user's rules", async () => {
  const { db, server } = await served();
  const status = async (url: string, authorization?: string): Promise<number> => {
    const headers = authorization === undefined ? {} : { authorization };
    return (await server.inject({ url, headers })).statusCode;
  };
  await db.namespaces.create("shop");
  assert.equal(await status("/api/v1/topics?namespace=shop"), 200);
  assert.equal(await status("/api/v1/topics?namespace=missing"), 404);
  await db.users.change("ann", ["on", ">s", "~mail", "+@read"], names);
  db.users.requirePassword("root");
  const unknown = await server.inject({ url: "/api/v1/topics" });
  assert.equal(unknown.statusCode, 401);
  assert.match(String(unknown.headers["www-authenticate"]), /^Basic /);
  const ann = `Basic ${Buffer.from("ann:s").toString("base64")}`;
  assert.equal(await status("/api/v1/topics", ann), 200);
  assert.equal(await status("/api/v1/topics?namespace=shop", ann), 403);
  assert.equal(await status("/api/v1/topics/other/pending", ann), 403);
  await db.namespace("shop").events.publish({ topic: "mail", id: "1", at: 1, payload: "x" });
  await db.users.change("sue", ["on", ">s", "~*", "+@read", "ns:shop", "home:shop"], names);
  const sue = { authorization: `Basic ${Buffer.from("sue:s").toString("base64")}` };
  const atHome = await server.inject({ url: "/api/v1/topics/mail/events/1", headers: sue });
  assert.equal(atHome.statusCode, 200, "Without a namespace it is that of the user");
  const elsewhere = "/api/v1/topics/mail/events/1?namespace=global";
  assert.equal((await server.inject({ url: elsewhere, headers: sue })).statusCode, 404);
  const headers = { authorization: ann };
  const settled = { method: "POST", url: "/api/v1/deliveries/d/ack", headers } as const;
  assert.equal((await server.inject(settled)).statusCode, 403);
  assert.equal(await status("/health"), 200);
  assert.equal(await status("/openapi.json"), 200);
  // A rejected request gets its response before its body has arrived.
  const asked = { method: "POST", url: "/api/v1/topics/mail/events" } as const;
  const large = { "content-type": "application/json", "content-length": "100000" };
  assert.equal((await server.inject({ ...asked, headers: large, payload: "{" })).statusCode, 401);
  const wrong = `Basic ${Buffer.from("ann:x").toString("base64")}`;
  assert.equal(await status("/api/v1/topics", wrong), 401);
  const denials = db.users.denials.entries.map(({ entry }) => `${entry.reason} ${entry.object}`);
  assert.deepEqual(denials.slice(0, 2), ["auth AUTH", "command event.ack"]);
  assert.ok(denials.includes("key other"));
  await server.close();
  await db.close();
});

test("GET /api/v1/stats needs @read or @observe in the home namespace", async () => {
  const { db, server } = await served();
  await db.namespaces.create("shop");
  for (const topic of ["mail", "secret"]) {
    await db.events.publish({ topic, id: "1", in: 60_000, payload: "x" });
  }
  db.users.requirePassword("root");
  const statsOf = async (rules: string) => {
    await db.users.change("ann", ["reset", "on", ">s", ...rules.split(" ")], names);
    const headers = { authorization: `Basic ${Buffer.from("ann:s").toString("base64")}` };
    return server.inject({ url: "/api/v1/stats", headers });
  };
  for (const rules of ["~*", "~* +@write", "~* +@read -info", "+@read resetnamespaces"]) {
    assert.equal((await statsOf(rules)).statusCode, 403, rules);
  }
  for (const rules of ["~mail +@read", "~mail +@observe"]) {
    const answer = await statsOf(rules);
    assert.equal(answer.statusCode, 200, rules);
    assert.equal(answer.json().topics, 1, "Only the topics that the user may read are counted");
  }
  await server.close();
  await db.close();
});

test("a user can list, change and acknowledge only permitted topics over HTTP", async () => {
  const { db, server } = await served();
  for (const topic of ["mail", "secret"]) {
    await db.events.publish({ topic, id: "1", at: 1, payload: "x" });
    await db.events.schedule({ topic, name: "s", cron: "0 0 1 1 *", payload: `for ${topic}` });
    await db.events.createGroup("g", topic);
  }
  const wanted = { topic: "secret", group: "g", count: 1, waitMs: Infinity };
  const [delivery] = await db.eventsOf("global").takeEncoded(wanted).taken;
  await db.users.change("ann", ["on", ">s", "~mail", "+@all", "-@dangerous", "+info"], names);
  await db.users.change("ann", ["+runretention"], names);
  const authorization = `Basic ${Buffer.from("ann:s").toString("base64")}`;
  const rows = [
    ["GET", "/api/v1/topics", 200],
    ["GET", "/api/v1/topics/secret", 404],
    ["GET", "/api/v1/schedules", 200],
    ["GET", "/api/v1/groups", 200],
    ["GET", "/api/v1/groups/g", 200],
    ["POST", "/api/v1/retention", 403],
    ["POST", `/api/v1/deliveries/${delivery?.deliveryId}/extend`, 403],
    ["POST", `/api/v1/deliveries/${delivery?.deliveryId}/nack`, 403],
    ["POST", `/api/v1/deliveries/${delivery?.deliveryId}/ack`, 403],
    ["PUT", "/api/v1/topics/mail/groups/mine", 200],
    ["DELETE", "/api/v1/topics/mail", 403],
  ] as const;
  for (const [method, url, status] of rows) {
    const answer = await server.inject({ method, url, headers: { authorization } });
    assert.equal(answer.statusCode, status, url);
    if (status === 200) assert.match(answer.body, /mail/, url);
    if (status === 200) assert.doesNotMatch(answer.body, /secret/, url);
  }
  const stats = await server.inject({ url: "/api/v1/stats", headers: { authorization } });
  const { topics, schedules, eventsReady, eventsInFlight } = stats.json();
  assert.deepEqual([topics, schedules, eventsReady, eventsInFlight], [1, 1, 1, 0]);
  await server.close();
  await db.close();
});

test("only time-series administrators can create API keys", async () => {
  const db = await open(":memory:");
  const { users, seriesKeys, seriesAccess } = db;
  const server = createServer({
    host: "127.0.0.1",
    port: 0,
    routes,
    onFault: (fault) => assert.fail(fault),
    backend: {
      events: db.events,
      users,
      seriesKeys,
      seriesAccess,
      encoded: db.encoded,
      stats: db,
      clock: db.clock,
      notReady: () => undefined,
      metrics: async () => ({ contentType: "text/plain", text: "" }),
    },
  });
  await db.seriesUsers.create({ name: "ad", password: "x", isAdmin: true });
  await db.seriesUsers.create({ name: "rd", password: "x", isAdmin: false });
  seriesAccess.requireCredentials();
  const url = "/api/v1/series/databases/db/keys";
  const basic = (text: string): string => `Basic ${Buffer.from(text).toString("base64")}`;
  const ask = async (method: "GET" | "POST" | "DELETE", path: string, authorization = "") => {
    const headers = authorization === "" ? {} : { authorization };
    const payload = method === "POST" ? { body: { name: "k", access: "write" } } : {};
    const answer = await server.inject({ method, url: path, headers, ...payload });
    return { status: answer.statusCode, body: answer.json() };
  };
  assert.equal((await ask("GET", url)).status, 401);
  assert.equal((await ask("GET", url, basic("rd:x"))).status, 403);
  assert.equal((await ask("POST", url, basic("rd:x"))).status, 403);
  assert.equal((await ask("DELETE", `${url}/k`, "Token k")).status, 401);
  assert.equal((await ask("GET", url, basic("ad:x"))).status, 404);
  const statements = parseQuery("CREATE DATABASE db");
  const request = { text: "", database: "", policy: "", isReadOnly: false, chunkRows: 1 };
  for await (const event of db.queries.run({ ...request, statements })) {
    assert.ok(event.kind !== "end" || event.error === undefined);
  }
  const made = await ask("POST", url, basic("ad:x"));
  assert.equal(made.status, 201);
  assert.equal(seriesKeys.find(made.body.key)?.name, "k");
  const { body } = await ask("GET", url, basic("ad:x"));
  assert.deepEqual(body, { keys: [{ name: "k", access: "write", createdAt: db.clock.now() }] });
  assert.equal((await ask("POST", url, basic("ad:x"))).status, 409);
  assert.equal((await ask("DELETE", `${url}/k`, basic("ad:x"))).status, 200);
  assert.equal((await ask("DELETE", `${url}/k`, basic("ad:x"))).status, 404);
  await server.close();
  await db.close();
});
