import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { test } from "node:test";
import { Queue } from "bullmq";
import { startRedisServer } from "../../../test/support/redis-server.ts";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { connect } from "../../client/connect.ts";
import { defineJob } from "../../jobs/define-job.ts";
import { defineWorkflow } from "../../jobs/workflows/define-workflow.ts";
import { exportBullmq } from "./export-bullmq.ts";
import { importBullmq } from "./import-bullmq.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";

const at = 4_000_000_000_000;
const events = [
  { id: "hi", at, payload: '{"n":9007199254740993}', meta: { name: "greet" }, priority: -3 },
  { id: "7", at: at + 1, payload: "text", meta: { region: "eu" } },
  { id: "wait", at: at + 2, payload: "{}", priority: 5 },
  { id: "due", payload: "1" },
  { id: "bytes", at, payloadBase64: "/w==" },
  ...Array.from({ length: 600 }, (_, n) => ({ id: `e${n}`, at: at + 9, payload: "{}" })),
];
const schedules = {
  nightly: { cron: "0 3 * * *", timeZone: "Europe/Berlin", payload: "[1]", priority: -2 },
  often: { cron: "@every 1h30m", startAt: at + 5, payload: "{}" },
  rare: { cron: "0 0 13 * +FRI", payload: "{}" },
};

function apiOf(server: string) {
  const link = new TransferHttpClient({ server });
  const headers = { "content-type": "application/json" };
  return {
    get: (path: string) => link.text(`/api/v1/topics/mails/${path}`),
    post: (path: string, body: object, how: { method?: "PUT" } = {}) => {
      const request = { ...how, headers, body: JSON.stringify(body) };
      return link.text(`/api/v1/topics/mails/${path}`, request);
    },
    schedules: () => link.text("/api/v1/schedules"),
  };
}

test("exportBullmq() creates jobs and schedulers that can be imported again", async (t) => {
  const port = await startRedisServer(t);
  if (port === undefined) return;
  const url = `redis://127.0.0.1:${port}`;
  const { http: server } = await startInProcessServer(t);
  const { http: other } = await startInProcessServer(t);
  const source = apiOf(server);
  const target = apiOf(other);
  await source.post("events/batch", { events });
  for (const [name, body] of Object.entries(schedules)) {
    await source.post(`schedules/${name}`, body, { method: "PUT" });
  }
  await source.post("pause", {});
  const run = (topic?: string) => {
    return runAndSummarize((tally) =>
      exportBullmq(url, { server, ...(topic && { topic }) }, tally),
    );
  };
  const summary = await run();
  assert.match(summary, /no meta, except name\n.* become JSON strings\n.* get no priority\n/);
  assert.match(summary, /nightly.*\n.*often.*\n604 items written, 2 ref/);
  const queue = new Queue("mails", { connection: { host: "127.0.0.1", port } });
  const isPaused = await queue.isPaused();
  const job = await queue.getJob("hi");
  await queue.close();
  assert.deepEqual([isPaused, job?.opts.attempts], [true, 6]);
  assert.match(summary, /bytes of mails: its payload is no text.*\n.*rare.*not know the express/);
  assert.match(await run("mails"), /often of mails is there\n0 items written, 604 skipped/);
  await assert.rejects(run("none"), /No topic none: found mails/);

  const imported = await runAndSummarize((tally) => importBullmq(url, { server: other }, tally));
  assert.match(imported, /\n604 items written\n$/);
  const found = async (id: string): Promise<string> => {
    const event = JSON.parse(await target.get(`events/${id}`)) as Record<string, unknown>;
    const { at: due, payload, meta, priority = 0 } = event;
    return [Number(due) - at, payload, JSON.stringify(meta), priority].join(" ");
  };
  assert.equal(await found("hi"), '0 {"n":9007199254740993} {"name":"greet"} -3');
  assert.equal(await found("event-7"), '1 "text" {"name":"mails"} 0');
  assert.equal(await found("event-wait"), '2 {} {"name":"mails"} 0');
  const back = await target.schedules();
  assert.match(back, /"cron":"0 3 \* \* \*","timeZone":"Europe\/Berlin".*?"priority":-2/);
  assert.match(back, new RegExp(`"cron":"@every 5400s".*"nextAt":${at + 5}`));
});

test("exportBullmq() refuses runs, and events that wait for other events", async (t) => {
  const port = await startRedisServer(t);
  if (port === undefined) return;
  const { http: server, grpc } = await startInProcessServer(t);
  const db = await connect(grpc);
  t.after(() => db.close());
  const [child, join] = [defineJob<number>("child"), defineJob<null>("join")];
  // oxlint-disable-next-line unicorn/no-thenable -- it is an option of jobs.batch()
  await db.jobs.batch("b", [child.call(1)], { then: join.call(null) });
  const order = defineWorkflow("order", async (_flow, input: number) => input);
  await db.workflows.start(order, "r", 42);
  await db.events.publish({ topic: "held", id: "h", payload: "1", at: Date.UTC(9999, 11, 31) });
  const sync = defineJob<number>("sync");
  const steps = new EventEmitter();
  const [started, exported] = [once(steps, "started"), once(steps, "exported")];
  db.jobs.work(sync, {}, async () => {
    steps.emit("started");
    await exported;
  });
  await db.jobs.add(sync, 1, { id: "s" });
  await started;
  await db.jobs.add(sync, 2, { id: "s", replace: "unless-running" });
  const summary = await runAndSummarize((tally) =>
    exportBullmq(`redis://127.0.0.1:${port}`, { server }, tally),
  );
  steps.emit("exported");
  assert.match(summary, /Jobs of held that are due in 9999 wait until you promote them/);
  assert.match(summary, /\n2 items written, 4 refused/);
  assert.match(summary, /Event b of join: it is a join that waits/);
  assert.match(summary, /Event r of workflow.order: it is a workflow run/);
  assert.match(summary, /Event s of sync: it waits for the job that it replaces/);
});
