/** Performs each console action on events once, and checks its effect in the database. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { Redis } from "ioredis";
import type { Browser } from "playwright-core";
import { PermanentError } from "../../src/base/permanent-error.ts";
import { defineWorkflow } from "../../src/jobs/workflows/define-workflow.ts";
import { untilEqual } from "../support/until.ts";
import { consoleServer } from "./console-server.ts";
import type { ConsoleServer } from "./console-server.ts";
import { skipWithoutBrowser, startBrowser } from "./console-driver.ts";

const FAR = Date.UTC(2090, 0, 1);

describe("console actions on events", { skip: skipWithoutBrowser }, () => {
  let browser: Browser;
  let own: ConsoleServer;
  before(async () => (own = await consoleServer((browser = await startBrowser()))));
  after(() => own.stop().finally(() => browser.close()));

  const pending = async (topic: string) =>
    (await own.db.events.listPending({ topic, limit: 1000 })).items;
  const publish = (topic: string, count: number, at: number) => {
    const meta = (n: number) => ({ region: n % 2 === 0 ? "eu" : "us" });
    return own.db.events.publishBatch(
      Array.from({ length: count }, (_, n) => ({
        topic,
        id: `e${n}`,
        at: at + n,
        payload: "x",
        meta: meta(n),
      })),
    );
  };

  test("a new user opens /, publishes an event and sees it fire", async () => {
    const { visitor, server, db } = own;
    await visitor.page.goto(server.url("/"));
    await visitor.sees("No events yet");
    await visitor.press("Publish an event");
    await visitor.submit("Publish", {
      Topic: "mail",
      Id: "a/b ü",
      Due: "soon",
      Payload: "hello",
      Tags: "to=ann",
    });
    await visitor.sees('"soon" is not a valid time');
    assert.deepEqual(await visitor.accessibilityProblems(), []);
    await visitor.complete("Publish", { Due: "in 2 s" });
    await visitor.sees(/^Fired at/);
    const event = await db.events.get("mail", "a/b ü");
    assert.deepEqual([String(event?.payload), event?.meta], ["hello", { to: "ann" }]);
    assert.equal(String(await visitor.download()), "hello");
    await visitor.open("");
    await visitor.sees("1 due event waits on mail, which has no group.");
  });

  test("the page of a dead letter shows its stack, as text", async () => {
    const { visitor, db } = own;
    await db.events.configureTopic("stacks", { maxAttempts: 1 });
    await publish("stacks", 1, 1);
    const stack = "at <b>sendMail</b> (mail.js:7:3)";
    const wanted = { topic: "stacks", group: "g", from: "earliest" } as const;
    for await (const event of db.events.subscribe(wanted)) {
      await event.nack("No connection", { stack });
      break;
    }
    await visitor.open("event?topic=stacks&id=e0");
    await visitor.sees(stack);
    await db.events.deleteTopic("stacks");
  });

  test("by keyboard alone: find a topic, select events, move and cancel them", async () => {
    const { visitor } = own;
    const { keyboard } = visitor.page;
    await publish("keys", 4, FAR);
    await visitor.open("");
    await visitor.key("/", "new event");
    await visitor.page.getByRole("combobox").fill("key");
    await visitor.page.getByRole("option", { name: "keys topic" }).waitFor();
    for (const key of ["ArrowDown", "Enter"]) await keyboard.press(key);
    await visitor.sees("e3");
    for (const key of "jxjx") await keyboard.press(key);
    await visitor.sees("2 selected");
    await visitor.key("m", "move");
    await visitor.page.getByLabel("New time").fill("2091-01-01 12:00");
    await keyboard.press("Enter");
    const times = async () => (await pending("keys")).map(({ id, at }) => [id, at]).sort();
    const moved = Date.UTC(2091, 0, 1, 11);
    await untilEqual(times, [
      ["e0", moved],
      ["e1", moved],
      ["e2", FAR + 2],
      ["e3", FAR + 3],
    ]);
    await visitor.open("topic?topic=keys");
    await visitor.sees("e3");
    for (const key of ["j", "Enter"]) await keyboard.press(key);
    await visitor.key("j", "next event");
    await visitor.page.getByRole("heading", { name: "e3" }).waitFor();
    await visitor.sees(/^Due in/);
    await visitor.key("Delete", "cancel");
    await visitor.complete("Cancel 1 event");
    await visitor.sees(/^Cancelled at/);
    assert.equal((await pending("keys")).length, 3);
    for (const key of "gd") await keyboard.press(key);
    await visitor.sees("No dead letters");
  });

  test("a bulk change counts the matching events, asks for confirmation and runs as a task", async () => {
    const { visitor } = own;
    await publish("bulk", 400, FAR);
    const selectAll = async (filter: string): Promise<void> => {
      await visitor.open(`topic?topic=bulk&filter=${filter}`);
      await visitor.page
        .getByRole("checkbox", { name: /^Select e/ })
        .first()
        .check();
      await visitor.press("Select all that match");
    };
    await selectAll("region%3Deu");
    assert.equal(
      String(await visitor.download())
        .trim()
        .split("\n").length,
      200,
    );
    await visitor.press("Cancel events…");
    await visitor.submit("Cancel 200 events", { "Type 200": "20" });
    await visitor.sees("Type 200 to confirm");
    await visitor.complete("Cancel 200 events", { "Type 200": "200" });
    await untilEqual(
      async () => [...new Set((await pending("bulk")).map(({ meta }) => meta["region"]))],
      ["us"],
    );
    await selectAll("");
    await visitor.press("Deliver now…");
    await visitor.complete("Move 200 events", { "Type 200": "200" });
    await untilEqual(() => pending("bulk"), []);
  });

  test("dragging over the axis selects a time range", async () => {
    const { visitor, db } = own;
    await db.events.publishBatch(
      [2, 200].map((hours) => ({
        topic: "axis",
        id: `in-${hours}-h`,
        in: hours * 3_600_000,
        payload: "x",
      })),
    );
    await visitor.open("topic?topic=axis");
    await visitor.page.locator("path.due[d*=z]").last().waitFor();
    await visitor.sees("in-200-h");
    await visitor.until('document.querySelector(".lane path.due")?.getAttribute("d")');
    const lane = visitor.page.locator(".lane");
    const { width } = (await lane.boundingBox()) ?? assert.fail();
    await lane.dragTo(lane, {
      sourcePosition: { x: width * 0.65, y: 20 },
      targetPosition: { x: width * 0.8, y: 20 },
    });
    await visitor.page.getByText("in-200-h").waitFor({ state: "detached" });
    await visitor.sees("in-2-h");
  });

  test("a topic is paused, configured and deleted, and the page shows who did it", async () => {
    const { visitor, db } = own;
    const topic = async () => (await db.events.listTopics()).find((each) => each.topic === "set");
    await publish("set", 1, FAR);
    await visitor.open("topic?topic=set&tab=settings");
    await visitor.press("Pause delivery");
    await untilEqual(async () => (await topic())?.paused, true);
    await visitor.press("Resume delivery");
    await untilEqual(async () => (await topic())?.paused, false);
    await visitor.press("Edit…");
    const durations = { "Ack timeout": "1 min 30 s", "Dead letter retention": "3 h" };
    await visitor.complete("Save settings", { Attempts: "2", ...durations });
    await visitor.sees(/^3\sh$/);
    assert.deepEqual([(await topic())?.maxAttempts, (await topic())?.ackTimeoutMs], [2, 90_000]);
    await visitor.sees(/paused the topic/);
    await visitor.press("Delete topic…");
    await visitor.complete("Delete the topic", { "Type set": "set" });
    assert.equal(await topic(), undefined);
  });

  test("a group is paused, repositioned and deleted", async () => {
    const { visitor, db } = own;
    const group = async () => (await db.events.listGroups("work"))[0];
    const lag = async () => [...((await group())?.lag.values() ?? [])].reduce((a, b) => a + b, 0);
    await publish("work", 5, 1);
    await db.events.createGroup("g", "work");
    await visitor.open("group?topic=work&group=g");
    await visitor.sees("No worker is connected");
    await visitor.key("p", "pause");
    await untilEqual(async () => (await group())?.paused, true);
    await visitor.press("Resume delivery");
    await untilEqual(async () => (await group())?.paused, false);
    await visitor.press("Move position…");
    await visitor.page.getByLabel("Continue from").fill("now");
    await visitor.sees("5 events will be skipped");
    await visitor.complete("Move the position");
    assert.equal(await lag(), 0);
    await visitor.press("Delete group…");
    await visitor.complete("Delete the group", { "Type g": "g" });
    assert.equal(await group(), undefined);
  });

  test("dead letters are redriven immediately or on a schedule, or are purged", async () => {
    const { visitor, db } = own;
    const dead = async () => (await db.events.listDeadLetters({ topic: "fail" })).items.length;
    await db.events.configureTopic("fail", { maxAttempts: 1 });
    await publish("fail", 12, 1);
    const worker = db.events.work({ topic: "fail", group: "g", onFailure() {} }, ({ id }) => {
      throw new Error(id.length === 2 ? `No user ${id.slice(1)}` : "Gone");
    });
    await untilEqual(dead, 12);
    await worker.close();
    await visitor.open("event?topic=fail&id=e0");
    await visitor.key("r", "deliver again");
    await untilEqual(dead, 11);
    await visitor.open("dead-letters");
    await visitor.key("r", "deliver again");
    await visitor.press(/^Deliver only e\d$/);
    await untilEqual(dead, 10);
    await visitor.open("dead-letters");
    await visitor.press("Deliver again…");
    await visitor.complete("Deliver 8 events", { Start: "in 2 h", "Per second": "3" });
    await visitor.sees(/0 of 8 events of fail, starting .*, 3 per second/);
    for (const button of ["Pause task", "Resume task", "Stop task"]) await visitor.press(button);
    await visitor.sees("The task is stopped");
    assert.equal(await dead(), 10);
    await visitor.press("Deliver again…");
    await visitor.complete("Deliver 8 events");
    await untilEqual(dead, 2);
    await visitor.sees("2 events of g on fail");
    await visitor.press("Purge…");
    await visitor.complete("Purge 2 dead letters");
    await untilEqual(dead, 0);
    await visitor.open("activity");
    await visitor.sees("Purged 2 dead letters of fail");
  });

  test("a schedule is created, run, paused, changed and deleted", async () => {
    const { visitor, db } = own;
    const schedule = async () => (await db.events.listSchedules("cron"))[0];
    await visitor.open("schedules");
    await visitor.press("New schedule");
    await visitor.page.getByLabel("Cron expression").fill("61 * * * *");
    await visitor.page.getByRole("alert").filter({ hasText: "61" }).waitFor();
    await visitor.complete("Save schedule", {
      Topic: "cron",
      Name: "leap",
      "Cron expression": "0 3 29 2 *",
      Starts: "2030-01-31 12:00",
      Ends: "2090-01-01T00:00:00.250Z",
      "Random delay": "90 s",
      Payload: "p",
    });
    const made = await schedule();
    assert.deepEqual(
      [made?.cron, made?.timeZone, String(made?.payload)],
      ["0 3 29 2 *", "Europe/Berlin", "p"],
    );
    await visitor.follow("leap");
    await visitor.press("Run now");
    await untilEqual(
      async () =>
        (await db.events.listPartitions("cron")).some(({ lastOffset }) => lastOffset === 0),
      true,
    );
    await visitor.page.getByRole("checkbox", { name: /leap/ }).check();
    await visitor.press("Pause 1 schedule");
    await untilEqual(async () => (await schedule())?.paused, true);
    await visitor.press("Resume");
    await untilEqual(async () => (await schedule())?.paused, false);
    await visitor.press("Edit…");
    await visitor.complete("Save schedule", { "Time zone": "Asia/Tokyo" });
    const { timeZone, payload, startAt, endAt, jitterMs } = (await schedule()) ?? {};
    assert.deepEqual(
      [timeZone, String(payload), startAt, endAt, jitterMs],
      ["Asia/Tokyo", "p", Date.UTC(2030, 0, 31, 11), Date.UTC(2090, 0, 1) + 250, 90_000],
    );
    await visitor.press("Delete…");
    await visitor.complete("Delete the schedule");
    assert.equal(await schedule(), undefined);
  });

  test("a workflow run is started, signalled and retried, and its strings are not rendered as HTML", async () => {
    const { visitor, db } = own;
    const markup = "<img src=x>";
    let attempts = 0;
    const trial = defineWorkflow("trial", async (flow) => {
      const plan = await flow.waitFor<string>("paid");
      return flow.step(markup, () => {
        if (attempts++ === 0) throw new PermanentError(markup);
        return plan;
      });
    });
    db.workflows.work(trial, { onFailure: () => {} });
    const reaches = (id: string, state: string) =>
      untilEqual(async () => (await db.workflows.get(trial, id))?.state, state);
    await db.workflows.start(trial, "a/b", undefined);
    await reaches("a/b", "waiting");
    await visitor.open("event?topic=workflow.trial&id=a/b");
    await visitor.sees("Held.");
    await visitor.follow("Workflow run");
    await visitor.press("Send a signal…");
    await visitor.complete("Send", { Data: '"pro"' });
    await visitor.follow(markup);
    assert.equal(await visitor.page.locator("main img").count(), 0);
    await visitor.press("Retry from the failed step");
    await reaches("a/b", "completed");
    await visitor.follow("workflow.trial / a/b");
    await visitor.sees("Copy as curl");
    await visitor.sees('"pro"');
    await visitor.follow("Workflows");
    await visitor.follow("trial");
    await visitor.press("Start a run…");
    await visitor.complete("Start", { Id: "c" });
    await visitor.press("Cancel run…");
    await visitor.complete("Cancel the run");
    await reaches("c", "cancelled");
  });

  test("a bulk retry skips a run that needs force; output is live; a run is forked", async () => {
    const { visitor, db } = own;
    let isBroken = true;
    const order = defineWorkflow("order", async (flow, refunds: boolean) => {
      await flow.step("reserve", () => 1, { undo: () => {} });
      try {
        await flow.step(
          "ship",
          async (run) => {
            await run.write(isBroken ? "First draft" : "Second draft");
            if (isBroken) throw new Error(`No courier ${run.attempt}`);
          },
          { attempts: 2, backoffMs: 1 },
        );
      } catch (error) {
        if (refunds) await flow.step("refund", () => 1);
        throw error;
      }
    });
    db.workflows.work(order, { onFailure: () => {} });
    for (const id of ["plain", "saga"]) {
      const run = await db.workflows.start(order, id, id === "saga", { meta: { shop: "a" } });
      await assert.rejects(run.result());
    }
    isBroken = false;
    await visitor.open("workflows?state=failed&tags=shop%3Da");
    await visitor.page.getByLabel("Select the rows that are listed").check();
    await visitor.press("Retry…");
    await visitor.submit("Retry 2 runs");
    await visitor.sees("Retried 1 of 2 runs");
    await visitor.follow("order / saga");
    await visitor.sees("First draft");
    await visitor.follow("ship");
    await visitor.sees("No courier 1");
    await visitor.press("Retry with force…");
    await visitor.complete("Retry with force", { "Type force": "force" });
    await visitor.sees("Second draft");
    assert.equal(await visitor.page.getByText("First draft").count(), 0);
    await visitor.press("Fork from this step…");
    await visitor.complete("Fork");
    assert.equal((await db.workflows.get(order, "saga-fork"))?.forkOf, "saga");
  });

  test("the selected runs are cancelled together", async () => {
    const { visitor, db } = own;
    const idle = defineWorkflow("idle", async () => {});
    for (const id of "ab") await db.workflows.start(idle, id, undefined, { meta: { shop: "b" } });
    await visitor.open("workflows?tags=shop%3Db");
    await visitor.page.getByLabel("Select the rows that are listed").check();
    await visitor.press("Cancel…");
    await visitor.submit("Cancel 2 runs");
    await visitor.sees("Cancelled 2");
    assert.equal((await db.workflows.list(idle, { state: "cancelled" })).items.length, 2);
  });

  test("a group's page names the script that has held the thread, and its client", async () => {
    const { visitor, db, server } = own;
    await db.events.createGroup("g", "late");
    const redis = new Redis(server.respPort, "127.0.0.1");
    const stalls = async () =>
      JSON.parse(await (await fetch(server.url("/api/v1/server"))).text()).stalls ?? [];
    const longestOperation = async () =>
      (await stalls()).find((each: { isSystemDelay: boolean }) => !each.isSystemDelay)?.operation;
    // The page shows only the longest stalls, and earlier tests may have caused some.
    for (let rounds = 1e6; !/eval/i.test(await longestOperation()); rounds *= 2)
      await redis.eval(`local x = 0 for i = 1, ${rounds} do x = x + i % 7 end`, 0);
    redis.disconnect();
    await visitor.open("group?topic=late&group=g");
    await visitor.sees(/Due events waited .* for eval of .*127\.0\.0\.1/i);
  });
});
