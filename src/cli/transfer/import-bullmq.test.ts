import assert from "node:assert/strict";
import { test } from "node:test";
import { FlowProducer, Queue } from "bullmq";
import { startRedisServer } from "../../../test/support/redis-server.ts";
import { summaryOf } from "../../../test/support/transfer-runs.ts";
import { wholeServer } from "../../../test/support/whole-server.ts";
import { exportBullmq } from "./export-bullmq.ts";
import { importBullmq } from "./import-bullmq.ts";
import type { BullmqGiven } from "./import-bullmq.ts";
import { ServerLink } from "./server-link.ts";
import { TransferTally } from "./transfer-tally.ts";

const dayMs = 86_400_000;

test("importBullmq() makes events of jobs, and schedules of job schedulers", async (t) => {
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
  const { http: server } = await wholeServer(t);
  const ask = (path: string) => new ServerLink({ server }).text(`/api/v1/${path}`);
  const run = async (given: BullmqGiven): Promise<string> => {
    const tally = new TransferTally("events", { write: undefined, now: () => 0 });
    await importBullmq(`redis://127.0.0.1:${port}`, { server, ...given }, tally);
    return tally.summary();
  };
  assert.match(await run({ dryRun: true }), /\n5 events written\n/);
  const summary = await run({});
  assert.match(
    summary,
    /^Scheduler .*\nScheduler .*\nScheduler .*\n5 events written\n/,
  );
  assert.match(summary, /Scheduler few of mails, its limit of 5 runs is an end time now/);
  assert.match(
    await run({ queue: "mails" }),
    /\n0 events written, 5 skipped \(already there\)\n/,
  );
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
  const [flows, held] = [new FlowProducer({ connection }), new Queue("held", { connection })];
  await held.add("a", {});
  const children = [{ name: "child", queueName: "held" }];
  await flows.add({ name: "parent", queueName: "held", opts: { jobId: "p" }, children });
  await held.pause();
  await Promise.all([flows.close(), held.close()]);
  assert.match(
    await run({ queue: "held" }),
    /^Topic held is paused.*\n2 events written, 1 refused\nJob p of held: it waits for the childr/,
  );
  assert.match(await ask("topics/held"), /"paused":true/);
  const given = { server, topic: "held" };
  const back = await summaryOf((tally) => exportBullmq(`redis://127.0.0.1:${port}`, given, tally));
  assert.match(back, /^0 items written, 2 skipped/);
});
