/**
 * Tests the monitoring routes on a real engine, validating responses against the OpenAPI document.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { createServer } from "../../src/protocols/http/http-server.ts";
import type { RouteMethod } from "../../src/protocols/http/route.ts";
import { routes } from "../../src/protocols/http/routes.ts";
import { T0 } from "../support/engine-fixture.ts";
import { createEventInEachState } from "../support/events-in-states.ts";
import { createCommandRunner } from "../support/lone-commands.ts";
import { OpenApiValidator } from "../support/openapi-validator.ts";

async function serve(t: TestContext) {
  const { db } = await createEventInEachState(t);
  const { engine } = db;
  const server = createServer({
    host: "127.0.0.1",
    port: 0,
    routes,
    backend: {
      events: engine.events,
      encoded: engine.events,
      eventsOf: (namespace) => engine.eventsOf(namespace),
      stats: engine,
      clock: db.clock,
      monitors: engine.monitors,
      commands: async () => createCommandRunner(engine),
      notReady: () => undefined,
      metrics: async () => ({ contentType: "text/plain", text: "" }),
    },
    onFault: (fault) => assert.fail(fault),
  });
  const validator = await OpenApiValidator.of(server);
  const ask = async (path: string, body?: object) => {
    const method: RouteMethod = body === undefined ? "GET" : "POST";
    const url = `/api/v1${path}`;
    const answer = await server.inject({ method, url, ...(body && { body }) });
    validator.check(validator.find(method, url), answer);
    return answer.json();
  };
  return { db, ask };
}

test("topics and groups report their backlog, its age and their consumers", async (t) => {
  const { ask } = await serve(t);
  const {
    groups: [group],
  } = await ask("/groups");
  const {
    topics: [topic],
  } = await ask("/topics");
  for (const { waiting, retrying, out, dead } of [group, topic]) {
    assert.deepEqual([waiting + out, retrying, dead], [3, 1, 1]);
  }
  assert.deepEqual([group.members.length, topic.pending, topic.nextDueAt], [1, 1, T0 + 100_000]);
  assert.ok(group.oldestDueAt < T0 + 100);
});

test("a search filters by state and meta.name, and truncates at character boundaries", async (t) => {
  const { db, ask } = await serve(t);
  await db.publish("tagged", T0 + 9000, { payload: "aäö", meta: { "a.b": "c", d: "e" } });
  const ids = async (query: string) => {
    return (await ask(`/events?${query}`)).items.map(({ id }: { id: string }) => id).sort();
  };
  assert.deepEqual(await ids("state=waiting"), ["failed", "waiting"]);
  assert.deepEqual(await ids("state=Dead,%20done&topic=t&group=g"), ["dead", "done"]);
  const {
    items: [cut],
  } = await ask("/events?meta.a.b=c&meta.d=e&payloadBytesMax=4");
  assert.deepEqual([cut.id, cut.payload, cut.payloadBytes], ["tagged", "aä", 5]);
  assert.match(
    (await ask("/events?state=late")).error.message,
    /query.state "late": expected one of/,
  );
  assert.match((await ask("/events?meta=x")).error.message, /^Invalid query.meta/);
  assert.match((await ask("/events?from=1893456000")).error.message, /seconds/);
});

test("an event's history is available, even after the event was removed", async (t) => {
  const { db, ask } = await serve(t);
  const dead = await ask("/topics/t/events/dead?history=true");
  assert.deepEqual([dead.state, dead.groups[0].failures, dead.history.length], ["dead", 3, 3]);
  await db.events.cancel({ topic: "t", ids: ["later"] });
  assert.equal((await ask("/topics/t/events/later?history=true")).state, "cancelled");
  assert.equal((await ask("/topics/t/events/none?history=true")).error.code, "NOT_FOUND");
});

test("the timeline sums its topics; dead letters are listed, counted and retried", async (t) => {
  const { ask } = await serve(t);
  const { bins } = await ask("/timeline?bins=1");
  assert.deepEqual(
    bins.map(({ due, waiting, done, dead }: Record<string, number>) => [due, waiting, done, dead]),
    [[1, 3, 1, 1]],
  );
  assert.equal((await ask("/dead-letters?error=n?")).items[0].id, "dead");
  const [{ topic, group, pattern }] = (await ask("/dead-letters/errors")).errors;
  const task = await ask("/tasks", {
    action: "retry",
    filter: { topic, group, pattern, state: "dead" },
  });
  assert.deepEqual([task.state, task.matched, task.filter.state], ["done", 1, "dead"]);
  assert.deepEqual((await ask("/tasks")).tasks, [task]);
  assert.match((await ask("/tasks/x")).error.message, /path.id "x"/);
});

test("command replies are returned as JSON", async (t) => {
  const { ask } = await serve(t);
  const run = async (...command: readonly unknown[]) => {
    const { reply, error } = await ask("/command", { command });
    return error === undefined ? reply : `${error.code} ${error.message}`;
  };
  assert.equal(await run("SET", "ä", { base64: "/w==" }), "OK");
  assert.deepEqual(await run("MGET", "ä", "none"), [{ base64: "/w==" }, null]);
  assert.equal(await run("HSET", "h", "__proto__", 1.5), 1);
  assert.deepEqual(Object.entries(await run("HGETALL", "h")), [["__proto__", "1.5"]]);
  assert.equal(await run("INCRBY", "n", "9007199254740993"), "9007199254740993");
  assert.match(await run("INFO", "server"), /^# Server/);
  assert.match(await run("GET", "h"), /^INVALID_ARGUMENT WRONGTYPE/);
  assert.match(await run("NOTHING"), /unknown command/);
  assert.match(await run("GET", true), /body.command.1 true: expected a string/);
  for (const name of ["subscribe", "MULTI", "BEGIN", "AUTH", "EVENT.TAKE", "SERIES.STREAM"]) {
    assert.match(await run(name, "x"), /needs a connection/, name);
  }
  assert.equal((await run("BUCKET.INSERT", "b", "DOCS", '{"a":1}')).length, 1);
  assert.match((await run("BUCKET.QUERY", "b", "{}")).entries[0], /"a": ?1/);
});

test("a list of commands runs as one transaction in the given namespace", async (t) => {
  const { ask } = await serve(t);
  await ask("/command", { command: ["NAMESPACE", "CREATE", "shop"] });
  const inShop = (command: unknown) => ask("/command?namespace=shop", { command });
  const { reply } = await inShop([
    ["SET", "a", "x"],
    ["INCR", "a"],
    ["GET", "a"],
  ]);
  assert.deepEqual(reply, ["OK", { error: "ERR value is not an integer or out of range" }, "x"]);
  assert.match((await inShop([["DEL", "a"], ["GET"]])).error.message, /wrong number/);
  assert.equal((await inShop(["GET", "a"])).reply, "x");
  assert.equal((await ask("/command", { command: ["GET", "a"] })).reply, null);
});
