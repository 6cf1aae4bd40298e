/** What every library must do when workers or the server stop or are killed. */
import assert from "node:assert/strict";
import { scenarioPause } from "../support/scenario-pause.ts";
import type { Scenarios } from "./job-scenarios.ts";
import type { Stage } from "./stage.ts";
import { finishOrder } from "./workflow-scenarios.ts";

const workers = ["jobs", "workflows"] as const;

/** Leaves a job inside its open transaction, and a run inside a step. */
async function beginWork(stage: Stage, jobId: string, runId: string): Promise<void> {
  for (const id of [jobId, runId]) stage.closeGate(id);
  await stage.send("pay", jobId, { data: { amount: 30 } });
  await stage.send("order", runId, { data: { amount: 20 } });
  await Promise.all([stage.printed(jobId, "attempt 1"), stage.printed(runId, "label")]);
}

async function finishWork(stage: Stage, jobId: string, runId: string): Promise<void> {
  assert.equal(await stage.result("pay", jobId), 30);
  assert.equal(String(await stage.data.keys.get(`paid:${jobId}`)), "30");
  await finishOrder(stage, runId);
}

/** Restarts the server under a running job, an open transaction, a running step and a wait. */
async function restartServer(stage: Stage, signal: NodeJS.Signals, beginLoad = async () => {}) {
  const [held, job, run] = [`held-${signal}`, `pay-${signal}`, `run-${signal}`];
  stage.closeGate(held);
  await stage.send("hold", held);
  await stage.printed(held, "attempt 1");
  await beginWork(stage, job, run);
  const result = stage.result("hold", held);
  await beginLoad();
  await stage.stopServer(signal);
  await stage.startServer();
  await stage.send("add", signal, { data: { x: 1, y: 2 } });
  assert.equal(await stage.result("add", signal), 3);
  for (const id of [held, job, run]) stage.openGate(id);
  assert.equal(await result, 1);
  assert.deepEqual(stage.linesOf(held), ["attempt 1"]);
  await finishWork(stage, job, run);
}

export const failureScenarios: Scenarios = {
  async "after SIGTERM a worker finishes its work, takes no more, and exits"(stage) {
    await beginWork(stage, "pay-stop", "run-stop");
    const exits = workers.map((role) => stage.stopProgram(role, "SIGTERM"));
    await stage.until(async () => {
      const groups = await stage.data.events.listGroups();
      const topics = ["pay", "add", "workflow.order"];
      return groups.every(
        ({ topic, memberOffsets }) => !topics.includes(topic) || memberOffsets.size === 0,
      );
    });
    await stage.send("add", "later", { data: { x: 1, y: 2 } });
    for (const id of ["pay-stop", "run-stop"]) stage.openGate(id);
    assert.deepEqual(await Promise.all(exits), [0, 0]);
    assert.equal(await stage.data.events.eventState("pay", "pay-stop"), "acknowledged");
    assert.equal(await stage.data.events.eventState("add", "later"), "ready");
    for (const role of workers) stage.startProgram(role);
    await finishWork(stage, "pay-stop", "run-stop");
    assert.equal(stage.linesOf("run-stop").length, 1);
  },

  async "the work of killed workers continues, and its writes happen once"(stage) {
    await beginWork(stage, "pay-kill", "run-kill");
    await Promise.all(workers.map((role) => stage.stopProgram(role, "SIGKILL")));
    for (const id of ["pay-kill", "run-kill"]) stage.openGate(id);
    for (const role of workers) stage.startProgram(role);
    await finishWork(stage, "pay-kill", "run-kill");
    assert.deepEqual(stage.linesOf("pay-kill"), ["attempt 1", "attempt 2"]);
    const [first, ...others] = stage.linesOf("run-kill");
    assert.deepEqual(others, [first]);
  },

  "handlers and waits continue through a restart of the server": (stage) => {
    return restartServer(stage, "SIGTERM");
  },

  async "a kill of the server under load loses and repeats no write"(stage) {
    const ids = Array.from({ length: 20 }, (_, at) => `load-${at}`);
    const pause = async (isPaused: boolean): Promise<void> => {
      for (const topic of ["pay", "workflow.order"])
        await stage.data.events.pauseTopic(topic, isPaused);
    };
    const buy = (id: string) => stage.ask({ action: "buy", name: "cups", id });
    let purchases: Promise<unknown>[] = [];
    await stage.data.keys.set("stock:cups", String(ids.length));
    await restartServer(stage, "SIGKILL", async () => {
      await pause(true);
      for (const id of ids) {
        await stage.send("pay", `${id}-pay`, { data: { amount: 30 } });
        await stage.send("order", id, { data: { amount: 20 } });
      }
      await pause(false);
      purchases = ids.map((id, at) => scenarioPause(at * 10).then(() => buy(id)));
      await stage.printed("load-3", "label");
    });
    await Promise.all(purchases);
    await Promise.all(ids.map((id) => finishWork(stage, `${id}-pay`, id)));
    for (const id of ids) assert.equal(await stage.result("ship", id), "cups");
    assert.equal(String(await stage.data.keys.get("stock:cups")), "0");
  },
};
