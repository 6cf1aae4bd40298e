import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import type { SeriesChunk } from "../../../influxql/result.ts";
import { localQueryCaller } from "../results/query-caller.ts";
import { QUERY_EVICTION_IDLE_MS } from "../results/query-registry.ts";
import type { QueryResultItem } from "../results/query-result.ts";
import type { QueryService } from "./query-service.ts";

test("run() executes nothing after a failed statement", async () => {
  const { ask } = await openQueryFixture("m v=1 1");
  const answer = await ask("SELECT v FROM m; SHOW TAG KEYS ON x; DROP MEASUREMENT m");
  const errors = [...answer.matchAll(/"error":"([^"]+)"/g)].map(([, error]) => error);
  assert.deepEqual(errors, ["database not found: x", "not executed"]);
  assert.match(await ask("SELECT v FROM m"), /\[\[1,1\]\]/);
});

test("run() warns of statements that change something in a read-only request", async () => {
  const { ask } = await openQueryFixture();
  const text =
    "deprecated use of 'CREATE DATABASE x' in a read only context, " +
    "please use a POST request instead";
  const messages = `"messages":[{"level":"warning","text":"${text}"}]`;
  assert.equal(await ask("CREATE DATABASE x", { isReadOnly: true }), messages);
  assert.equal(await ask("DELETE FROM x", { isReadOnly: true }), "");
  const failed = await ask("GRANT READ ON x TO nobody", { isReadOnly: true });
  assert.equal(failed, '"error":"user not found"');
});

test("run() ends a killed SELECT with its reason", async () => {
  let started = (): void => {};
  const hasStarted = new Promise<void>((resolve) => (started = resolve));
  const { ask, queries } = await openQueryFixture("m v=1 1", async function* (_, { signal }) {
    yield* noChunks();
    started();
    await new Promise((_resolve, reject) => {
      signal.addEventListener("abort", () => {
        reject(signal.reason instanceof Error ? signal.reason : new Error("aborted"));
      });
    });
  });
  const answer = ask("SELECT v FROM m");
  await hasStarted;
  const [query] = queries.registry.list();
  assert.equal(await ask(`KILL QUERY ${query?.id}`), "");
  assert.equal(await answer, '"error":"query interrupted"');
});

async function* noChunks(): AsyncGenerator<SeriesChunk> {}

test("run() shows only visible databases", async () => {
  const { ask } = await openQueryFixture();
  const none = '"series":[{"name":"databases","columns":["name"]}]';
  assert.equal(
    await ask("SHOW DATABASES", { asker: { ...localQueryCaller, maySee: () => false } }),
    none,
  );
});

/** Reads only the first event of a query. */
async function leaveUnread(
  queries: QueryService,
  text: string,
): Promise<AsyncGenerator<QueryResultItem>> {
  const place = { database: "db", policy: "", isReadOnly: false, chunkRows: 1 };
  const events = queries.run({ ...place, text, statements: parseQuery(text) });
  await events.next();
  return events;
}

test("an idle query loses its slot and memory to other queries, and reports why", async () => {
  const lines = Array.from({ length: 50 }, (_, i) => `m,host=${i} v=${i} 1`).join("\n");
  const limits = { concurrentMax: 1, memoryBytes: 800_000 };
  const { ask, queries, clock } = await openQueryFixture(lines, undefined, limits);
  const events = await leaveUnread(queries, "SELECT v FROM m; SELECT v FROM m");
  await assert.rejects(ask("SELECT count(v) FROM m"), { code: "OVERLOADED" });
  await clock.advance(QUERY_EVICTION_IDLE_MS);
  assert.match(await ask("SELECT v FROM m"), /^"series"/);
  const rest: QueryResultItem[] = [];
  for await (const event of events) rest.push(event);
  const error = "query aborted to make room for others: its result was not read for 5s";
  assert.deepEqual(rest, [
    { kind: "end", statementId: 0, messages: [], error, code: "OVERLOADED" },
    { kind: "end", statementId: 1, messages: [], error: "not executed" },
  ]);
});

test("a query that needs more memory than there is fails, and the next one does not", async () => {
  const lines = Array.from({ length: 200 }, (_, i) => `m,host=${i} v=${i} 1`).join("\n");
  const { ask } = await openQueryFixture(lines, undefined, { memoryBytes: 1_048_576 });
  const refused = /^"error":"query-max-memory limit exceeded .* raise --query-max-memory"$/;
  for (let i = 0; i < 3; i++) {
    assert.match(await ask("SELECT v FROM m"), refused);
    assert.match(await ask("SELECT count(v) FROM m"), /^"series"/);
  }
  const gathered = { isGathered: true };
  assert.match(await ask("SELECT v FROM m WHERE host =~ /^1.$/", gathered), /^"series"/);
});
