/** What workflows must do with every library. Their jobs run in the other worker. */
import assert from "node:assert/strict";
import type { Scenarios } from "./job-scenarios.ts";
import type { Stage } from "./stage.ts";

export function signal(stage: Stage, [name, id, signalName]: readonly string[], data?: unknown) {
  const options = { signal: signalName ?? "" };
  return stage.ask({ action: "signal", name: name ?? "", id: id ?? "", data, options });
}

/** The stage creates at most one namespace, which gets the id 1. */
function keyOf({ namespace }: Stage, path: string): string {
  return namespace === "global" ? path : `${namespace}~1:${path}`;
}

/** Approves a run of "order" with the amount 20, and checks that it has charged that once. */
export async function finishOrder(stage: Stage, id: string): Promise<void> {
  await signal(stage, ["order", id, "approve"], { by: "ann" });
  const key = keyOf(stage, `order/${encodeURIComponent(id)}/label`);
  const expected = { charged: 20, key, approver: { by: "ann" }, sum: 41 };
  assert.deepEqual(await stage.result("order", id), expected);
  assert.equal(String(await stage.data.keys.get(id)), "20");
}

async function untilWaiting(stage: Stage, name: string, id: string): Promise<void> {
  await stage.until(async () => (await stage.data.workflows.get(name, id))?.state === "waiting");
}

export const workflowScenarios: Scenarios = {
  async "a run has steps, a sleep, a signal, a child and a job"(stage) {
    await stage.send("order", "ann's/ü", { data: { amount: 20 } });
    await finishOrder(stage, "ann's/ü");
    assert.equal(stage.linesOf("ann's/ü").length, 1);
    const run = await stage.data.workflows.get("order", "ann's/ü");
    assert.deepEqual(
      run?.steps.map(({ name, kind }) => `${kind} ${name}`),
      ["transact charge", "step label", "sleep pause", "signal approve", "child child", "job sum"],
    );
  },

  async "a failed run is undone, and a retry repeats it with new keys"(stage) {
    stage.closeGate("s1");
    await stage.send("saga", "s1");
    await signal(stage, ["saga", "s1", "go"]);
    const failure = /^Error: failed: .*Step "ship" failed: \w*Error: No address$/;
    await assert.rejects(stage.result("saga", "s1"), failure);
    await stage.printed("s1", "refund");
    const refund = `refund ${keyOf(stage, "saga/s1/charge")}`;
    assert.deepEqual(stage.linesOf("s1"), ["ship 1", "ship 2", "ship 3", refund]);
    assert.equal(String(await stage.data.keys.get("s1")), "0");

    assert.equal(await stage.ask({ action: "retry", name: "saga", id: "s1" }), true);
    await stage.printed("s1", `${refund}/0.1`);
    await assert.rejects(stage.result("saga", "s1"), failure);
    stage.openGate("s1");
    assert.equal(await stage.ask({ action: "retry", name: "saga", id: "s1" }), true);
    assert.equal(await stage.result("saga", "s1"), "shipped");
    assert.equal(String(await stage.data.keys.get("s1")), "1");
  },

  async "a cancelled run is undone"(stage) {
    await stage.send("saga", "s2");
    await untilWaiting(stage, "saga", "s2");
    assert.equal(await stage.ask({ action: "cancel", name: "saga", id: "s2" }), true);
    await assert.rejects(stage.result("saga", "s2"), /^Error: cancelled: /);
    await stage.printed("s2", "refund");
    assert.equal(String(await stage.data.keys.get("s2")), "0");
  },

  async "a run that has compensated for its failure is retried only with force"(stage) {
    stage.closeGate("c1");
    await stage.send("careful", "c1");
    await assert.rejects(stage.result("careful", "c1"), /No address/);
    stage.openGate("c1");
    const retry = { action: "retry", name: "careful", id: "c1" } as const;
    await assert.rejects(stage.ask(retry), /retry it with force/);
    assert.equal(await stage.ask({ ...retry, options: { force: true } }), true);
    assert.equal(await stage.result("careful", "c1"), null);
  },

  async "jobs run in parallel as steps"(stage) {
    const inputs = Array.from({ length: 120 }, (_, x) => ({ x, y: x }));
    await stage.send("fanout", "f1", { data: { name: "add", inputs } });
    assert.deepEqual(
      await stage.result("fanout", "f1"),
      inputs.map(({ x }) => 2 * x),
    );
  },

  async "a failed job fails its step"(stage) {
    await stage.send("fanout", "f2", { data: { name: "flaky", inputs: [{ failures: 9 }] } });
    const failure = /Step "part\/0" failed: .*Attempt 3 has failed/;
    await assert.rejects(stage.result("fanout", "f2"), failure);
  },

  async "a restart keeps the unread signals"(stage) {
    const lookalike = { $cronos: "typed", value: { $type: "Date", value: 1 } };
    await stage.send("cart", "ann", { data: { items: [] } });
    for (const item of ["tea", lookalike]) await signal(stage, ["cart", "ann", "add"], item);
    await signal(stage, ["cart", "ann", "checkout"]);
    assert.deepEqual(await stage.result("cart", "ann"), ["tea", lookalike]);
  },

  async "a wait for a signal times out"(stage) {
    await stage.send("impatient", "i1");
    assert.equal(await stage.result("impatient", "i1"), "late");
  },
};
