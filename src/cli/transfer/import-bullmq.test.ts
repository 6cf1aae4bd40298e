import assert from "node:assert/strict";
import { test } from "node:test";
import { FlowProducer, Queue } from "bullmq";
import { startRedisServer } from "../../../test/support/redis-server.ts";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { exportBullmq } from "./export-bullmq.ts";
import { importBullmq } from "./import-bullmq.ts";
import type { BullmqImportFlags } from "./import-bullmq.ts";
import { openRedis } from "./redis-connections.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";
import { TransferProgressTracker } from "./transfer-progress-tracker.ts";

interface Named {
  readonly name: string;
}

const dayMs = 86_400_000;

test("importBullmq() converts jobs to events and job schedulers to schedules", async (t) => {
  const port = await startRedisServer(t);
  if (port === undefined) return;
  const queue = new Queue("mails", { connection: { host: "127.0.0.1", port } });
  const delayed = await queue.add("hi", { to: "ann" }, { delay: dayMs, jobId: "w1", priority: 3 });
  await queue.add("now", { to: "bob" });
  await queue.add("soon", { to: "cem" }, { priority: 70 });
  const report = { name: "report", data: { a: 1 }, opts: { priority: 4 } };
  await queue.upsertJobScheduler("nightly", { pattern: "0 3 * * *", tz: "Europe/Berlin" }, report);
  await queue.upsertJobScheduler("often", { every: 90_000 }, { name: "tick" });
  await queue.upsertJobScheduler("few", { every: 60_000, limit: 5 }, { name: "tick" });
  await queue.close();
  const { http: server } = await startInProcessServer(t);
  const ask = (path: string) => new TransferHttpClient({ server }).text(`/api/v1/${path}`);
  const run = async (given: BullmqImportFlags): Promise<string> => {
    const tally = new TransferProgressTracker("events", { write: undefined, now: () => 0 });
    await importBullmq(`redis://127.0.0.1:${port}`, { server, ...given }, tally);
    return tally.summary();
  };
  assert.match(await run({ dryRun: true }), /\n5 events written\n/);
  const summary = await run({});
  assert.match(
    summary,
    /^The waiting .*\n1 job .* priority above 9.*\n(?:Scheduler .*\n){3}5 events written\n/,
  );
  assert.match(summary, /Scheduler few of mails, its limit of 5 runs is an end time now/);
  for (const dryRun of [true, false]) {
    const again = await run({ queue: "mails", dryRun });
    assert.match(again, /\n0 events written, 5 skipped \(already there\)\n/);
    assert.doesNotMatch(again, /replaces/);
  }
  const events = await ask("topics/mails/replay");
  const dueAt = delayed.timestamp + dayMs;
  const meta = '"payload":"{\\"to\\":\\"ann\\"}","meta":{"name":"hi"}';
  assert.ok(events.includes(`"id":"w1","at":${dueAt},${meta}`), events);
  assert.match(events, /\\"cem\\".*?"priority":-9/);
  const schedules = await ask("schedules");
  assert.match(
    schedules,
    /"cron":"0 3 \* \* \*","timeZone":"Europe\/Berlin","meta":\{"name":"report"/,
  );
  assert.match(schedules, /"name":"nightly".*?"priority":-4/);
  assert.match(schedules, /"cron":"@every 90s".*"startAt":\d+/);
  assert.match(await ask("topics/mails"), /"maxAttempts":1\b/);
  await assert.rejects(run({ queue: "none" }), /No queue none at bull: found mails/);

  const connection = { host: "127.0.0.1", port };
  const flows = new FlowProducer({ connection });
  const held = new Queue("held", { connection });
  await held.add("a", {});
  const children = [{ name: "child", queueName: "held" }];
  await flows.add({ name: "parent", queueName: "held", opts: { jobId: "p" }, children });
  await held.pause();
  await Promise.all([flows.close(), held.close()]);
  assert.match(
    await run({ queue: "held" }),
    /\nTopic held is paused.*\n1 job .*parent.*\n2 events written, 1 refused\nJob p .*: it waits/,
  );
  assert.match(await ask("topics/held"), /"paused":true/);
  const given = { server, topic: "held" };
  const back = await runAndSummarize((tally) =>
    exportBullmq(`redis://127.0.0.1:${port}`, given, tally),
  );
  assert.match(back, /^Queue held is paused.*\n0 items written, 2 skipped/);
});

/** The keys of `{ repeat }` jobs, as BullMQ 4.18 and 5.81 write them. */
function repeatKeys(version: 4 | 5, repeat: { pattern: string }, next: number): string[][] {
  const queue = `bull:v${version}`;
  const hash = "6edba54ec0cc5d3d2373f09b781e3815";
  const key = version === 4 ? `report::::${repeat.pattern}` : hash;
  const job = (at: number, count: number, due: number): string[][] => {
    const id = `repeat:${hash}:${at}`;
    const opts = JSON.stringify({ attempts: 3, repeat: { ...repeat, count }, jobId: id });
    const failures = at === due ? [] : [version === 4 ? "attemptsMade" : "atm", "1"];
    const fields = ["name", "report", "data", '{"a":1}', "opts", opts, "rjk", key, ...failures];
    const delayed = ["ZADD", `${queue}:delayed`, String(due * 4096), id];
    return [["HSET", `${queue}:${id}`, ...fields], delayed];
  };
  const own = ["HSET", `${queue}:repeat:${key}`, "name", "report", "pattern", repeat.pattern];
  return [
    ["HSET", `${queue}:meta`, "opts.maxLenEvents", "10000"],
    ["ZADD", `${queue}:repeat`, String(next), key],
    ...(version === 4 ? [] : [own]),
    ...job(next - dayMs, 1, Date.now() + dayMs),
    ...job(next, 2, next),
  ];
}

test("importBullmq() keeps repeatable jobs of BullMQ 4 and 5, and their retries", async (t) => {
  const port = await startRedisServer(t);
  if (port === undefined) return;
  const url = `redis://127.0.0.1:${port}`;
  const link = await openRedis(url);
  t.after(() => link.close());
  const start = Date.UTC(2035, 0, 1);
  const repeat = { pattern: "0 0 9 * * ?", limit: 4, startDate: "2034-12-30T12:00:00.000Z" };
  const overdue = { pattern: "* * * * * *", limit: 1000 };
  await link.run([...repeatKeys(4, repeat, start), ...repeatKeys(5, overdue, Date.UTC(2020, 0))]);
  const { http: server } = await startInProcessServer(t);
  const ask = (path: string) => new TransferHttpClient({ server }).text(`/api/v1/${path}`);
  const run = () =>
    runAndSummarize((tally) => {
      return importBullmq(url, { server, timeZone: "Asia/Tokyo" }, tally);
    });
  assert.match(await run(), /1 job of v4: the count of attempts restarts[^]*\n3 items written\n$/);
  const old = await ask("schedules?topic=v4");
  assert.match(old, /"cron":"0 0 9 \* \* \*","timeZone":"Asia\/Tokyo"/);
  for (const part of [`"startAt":${start}`, `"endAt":${start + 2 * dayMs + 1}`, '{\\"a\\":1}']) {
    assert.ok(old.includes(part), old);
  }
  assert.match(await ask("topics/v5"), /"maxAttempts":3\b/);

  // A previous import gave the overdue schedule an earlier end time.
  const endAt = Date.now() + 500_000;
  const path = "/api/v1/topics/v5/schedules/6edba54ec0cc5d3d2373f09b781e3815";
  const body = JSON.stringify({ cron: overdue.pattern, endAt, payload: "{}" });
  const headers = { "content-type": "application/json" };
  await new TransferHttpClient({ server }).text(path, { method: "PUT", headers, body });
  const [job] = (await link.request(["ZRANGE", "bull:v4:delayed", 0, 0])) as Buffer[];
  await link.request(["HSET", `bull:v4:${job}`, "data", "[2]"]);
  assert.match(await run(), /2 skipped .*, 1 refused\nJob .* of v4: another event has its id/);
  assert.match(await ask("schedules?topic=v5"), new RegExp(`"endAt":${endAt}\\b`));
});

test("importBullmq() sends large jobs in several requests", async (t) => {
  const port = await startRedisServer(t);
  if (port === undefined) return;
  const queue = new Queue("large", { connection: { host: "127.0.0.1", port } });
  const job = { name: "page", data: "x".repeat(80_000), opts: { attempts: 2 ** 53 - 1 } };
  await queue.addBulk(Array.from({ length: 500 }, () => job));
  await queue.close();
  const { http: server } = await startInProcessServer(t);
  const url = `redis://127.0.0.1:${port}`;
  const summary = await runAndSummarize((tally) => importBullmq(url, { server }, tally));
  assert.match(summary, /maxAttempts 1000000: 500 jobs had .*\n500 items written\n$/);
});

test("importBullmq() reports what it drops or replaces, and a job whose id is taken", async (t) => {
  const port = await startRedisServer(t);
  if (port === undefined) return;
  const { http: server } = await startInProcessServer(t);
  const run = async (prefix: string, fill: (queue: Queue) => Promise<unknown>) => {
    const queue = new Queue("q", { prefix, connection: { host: "127.0.0.1", port } });
    await fill(queue).finally(() => queue.close());
    const url = `redis://127.0.0.1:${port}`;
    return runAndSummarize((tally) => importBullmq(url, { server, prefix }, tally));
  };
  const first = await run("a", async (queue) => {
    await queue.add("clean", {}, { deduplication: { id: "one" } });
    await queue.add("clean", {}, { delay: dayMs });
    await queue.setGlobalConcurrency(1);
    await queue.setGlobalRateLimit(2, 60_000);
    await queue.upsertJobScheduler("s", { pattern: "0 1 1 1 *", tz: "UTC" });
  });
  assert.match(first, /^The concurrency 1 of q is not copied.*\nThe rate limit of 2 in 60000 ms/);
  assert.match(first, /The deduplication ids of 1 job of q are dropped/);
  const second = await run("b", async (queue) => {
    await queue.add("report", {});
    await queue.add("clean", {}, { delay: 2 * dayMs });
    await queue.upsertJobScheduler("s", { pattern: "0 9 1 1 *", tz: "UTC" });
  });
  assert.match(second, /^Scheduler s of q, replaces the schedule "0 1 1 1 \*"\n0 .*, 2 refused/);
});

test("importBullmq() keeps a changed next run, and the results of children", async (t) => {
  const port = await startRedisServer(t);
  if (port === undefined) return;
  const url = `redis://127.0.0.1:${port}`;
  const queue = new Queue("q", { connection: { host: "127.0.0.1", port } });
  const repeat = { pattern: "0 0 1 1 *", tz: "UTC", startDate: Date.UTC(2090, 5) };
  const add = (name: string) => queue.upsertJobScheduler(name, repeat, { data: { n: 1 } });
  await (await add("moved")).changeDelay(Date.UTC(2093, 5) - Date.now());
  await (await add("edited")).updateData({ n: 2 });
  await (await add("urgent")).changePriority({ priority: 3 });
  await add("plain");
  for (const jobId of ["sum", "large"]) await queue.add("sum", {}, { jobId });
  await queue.close();
  const link = await openRedis(url);
  t.after(() => link.close());
  await link.request(["HSET", "bull:q:sum:processed", "bull:c:1", '{"total":42}']);
  await link.request(["HSET", "bull:q:large:processed", "bull:c:2", "1".repeat(70_000)]);
  const { http: server } = await startInProcessServer(t);
  const ask = (path: string) => new TransferHttpClient({ server }).text(`/api/v1/${path}`);
  const summary = await runAndSummarize((tally) => importBullmq(url, { server }, tally));
  assert.match(summary, /3 jobs of q: the next run .*\n1 job of q: the results of the children/);
  assert.match(summary, /\n4 items written, 1 refused\nJob large of q: the results of its/);
  const { meta } = JSON.parse(await ask("topics/q/events/sum"));
  assert.deepEqual(JSON.parse(meta.childrenValues), { "bull:c:1": { total: 42 } });
  assert.match(await ask(`topics/q/events/edited@${Date.UTC(2091, 0)}`), /\\"n\\":2/);
  const { schedules } = JSON.parse(await ask("schedules?topic=q"));
  const years = { moved: 2094, edited: 2092, urgent: 2092, plain: 2091 };
  for (const [name, year] of Object.entries(years)) {
    const { nextAt, payload, priority = 0 } = schedules.find((each: Named) => each.name === name);
    assert.deepEqual([nextAt, payload, priority], [Date.UTC(year, 0), '{"n":1}', 0]);
  }
});
