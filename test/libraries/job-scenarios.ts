/** What jobs, schedules and transactions must do with every library. */
import assert from "node:assert/strict";
import { scenarioPause } from "../support/scenario-pause.ts";
import type { Stage } from "./stage.ts";

export type Scenarios = Readonly<Record<string, (stage: Stage) => Promise<void>>>;

export const jobScenarios: Scenarios = {
  async "data and results are JSON values"(stage) {
    const values = [{ a: [1, 2.5, null, true], "ü😀": {} }, [], "text\r\n\ud800", 0, false];
    for (const [at, data] of values.entries()) {
      await stage.send("echo", `value-${at}`, { data });
      assert.deepEqual(await stage.result("echo", `value-${at}`), data);
    }
  },

  async "a known id adds nothing"(stage) {
    await stage.send("add", "once", { data: { x: 2, y: 3 } });
    await stage.send("add", "once", { data: { x: 7, y: 7 } });
    assert.equal(await stage.result("add", "once"), 5);
  },

  async "tags and the retry policy travel with the job"(stage) {
    const options = { meta: { user: "änn" }, retry: { attempts: 2 } };
    await stage.send("describe", "tagged", { options });
    const tags = { user: "änn", "cronos.retry": '{"attempts":2}' };
    assert.deepEqual(await stage.result("describe", "tagged"), { id: "tagged", attempt: 1, tags });
  },

  async "a delayed job can be replaced or cancelled"(stage) {
    for (const id of ["replaced", "dropped"]) {
      await stage.send("echo", id, { data: "old", options: { in: 3_600_000 } });
      assert.equal(await stage.data.events.eventState("echo", id), "pending");
    }
    await stage.send("echo", "replaced", { data: "new", options: { replace: true } });
    assert.equal(await stage.result("echo", "replaced"), "new");
    assert.equal(await stage.ask({ action: "cancel", name: "echo", id: "dropped" }), true);
    await assert.rejects(stage.result("echo", "dropped"), /^Error: cancelled: /);
  },

  async "the job with the highest priority is next"(stage) {
    await stage.data.events.configureTopic("serial", {});
    await stage.data.events.pauseTopic("serial", true);
    for (const priority of [-1, 5, 0])
      await stage.send("serial", `serial${priority}`, { options: { priority } });
    await stage.data.events.pauseTopic("serial", false);
    await stage.printed("serial-1", "attempt 1");
    assert.deepEqual(
      stage.lines.filter((line) => line.startsWith("serial")),
      ["serial5 attempt 1", "serial0 attempt 1", "serial-1 attempt 1"],
    );
  },

  async "progress reaches the producer before the result"(stage) {
    stage.closeGate("r");
    await stage.send("report", "r");
    const progress = await stage.ask({ action: "progress", name: "report", id: "r" });
    assert.deepEqual(progress, { percent: 50 });
    stage.openGate("r");
    assert.equal(await stage.result("report", "r"), "ready");
  },

  async "a failing job is retried until its last attempt"(stage) {
    await stage.send("flaky", "recovers", { data: { failures: 2 } });
    assert.equal(await stage.result("flaky", "recovers"), 3);
    // This job has no policy of its own, so it gets the one that the worker has declared.
    await stage.data.events.publish({ topic: "flaky", id: "dies", payload: '{"failures":9}' });
    await assert.rejects(stage.result("flaky", "dies"), /^Error: failed: .*Attempt 3 has failed$/);
    const { items } = await stage.data.events.listDeadLetters({ topic: "flaky" });
    assert.match(items[0]?.stack ?? "", /program\.js|scenario_\w+\.py/);
  },

  async "a permanent error sends the job to its dead-letter topic"(stage) {
    await stage.send("refuse", "card");
    await assert.rejects(stage.result("refuse", "card"), /PermanentError: The card has expired$/);
    await stage.until(() => stage.data.events.eventState("refused", "card"));
    assert.equal(await stage.result("refused", "card"), "1");
  },

  async "cancelling a running job interrupts its handler"(stage) {
    stage.closeGate("unwanted");
    await stage.send("hold", "unwanted");
    await stage.printed("unwanted", "attempt 1");
    assert.equal(await stage.ask({ action: "cancel", name: "hold", id: "unwanted" }), true);
    await stage.printed("unwanted", "aborted");
  },

  async "a job keeps its lease for as long as it runs"(stage) {
    await stage.data.events.configureTopic("leased", { ackTimeoutMs: 3000 });
    stage.closeGate("long");
    await stage.send("leased", "long");
    await stage.printed("long", "attempt 1");
    await scenarioPause(5000);
    stage.openGate("long");
    assert.equal(await stage.result("leased", "long"), 1);
    assert.deepEqual(stage.linesOf("long"), ["attempt 1"]);
  },

  async "a schedule adds jobs"(stage) {
    await stage.ask({ action: "schedule", name: "add", id: "tick", data: { x: 20, y: 22 } });
    const id = await stage.until(async () => {
      for await (const event of stage.data.events.replay({ topic: "add" }))
        if (event.id.startsWith("tick@")) return event.id;
      return undefined;
    });
    await stage.data.events.deleteSchedule("add", "tick");
    assert.equal(await stage.result("add", id), 42);
  },

  async "concurrent orders commit with their jobs, or not at all"(stage) {
    await stage.data.keys.set("stock:tea", "5");
    const ids = Array.from({ length: 8 }, (_, at) => `order-${at}`);
    const buy = (id: string) => stage.ask({ action: "buy", name: "tea", id });
    const outcomes = await Promise.allSettled(ids.map(buy));
    const refusals = outcomes.flatMap((each) => ("reason" in each ? String(each.reason) : []));
    assert.deepEqual(refusals, Array(3).fill("Error: Sold out"));
    assert.equal(String(await stage.data.keys.get("stock:tea")), "0");
    assert.equal(await stage.data.bucket("orders").count(), 5);
    for (const [at, id] of ids.entries()) {
      if (outcomes[at]?.status === "fulfilled") assert.equal(await stage.result("ship", id), "tea");
      else assert.equal(await stage.data.events.eventState("ship", id), undefined);
    }
  },
};
