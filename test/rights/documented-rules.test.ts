/** Each set of rules in docs/reference/permissions.md is enough for the library over connect(). */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { defineJob, defineWorkflow } from "../../src/index.ts";
import { serveDatabase } from "../support/grpc-database.ts";
import { until } from "../support/until.ts";

const names = { isCommand: () => true, isCategory: () => true };
const denied = { code: "PERMISSION_DENIED" };

async function serve(t: TestContext) {
  const served = await serveDatabase(t);
  let users = 0;
  const as = async (rules: string) => {
    const name = `u${users++}`;
    await served.database.users.change(name, ["on", ">p", ...rules.split(" ")], names);
    return served.connectAs(name, "p");
  };
  return { ...served, as };
}

let failures = 0;
const trial = defineWorkflow("trial", async (flow, input: string) => {
  await flow.step("write", (step) => step.write("chunk"));
  await flow.transact("transact", async () => {});
  const signal = await flow.waitFor<string>("go");
  await flow.step("fail", () => assert.ok(signal !== "fail" || failures-- <= 0), { attempts: 1 });
  return input;
});

const all = "~workflow.trial";
const [read, write] = ["%R~workflow.trial", "%W~workflow.trial"];
const byAction = {
  work: `${all} +event.subscribe +event.ack +workflow.claim +workflow.step +workflow.write`,
  start: `${write} +workflow.start`,
  signal: `${write} +workflow.signal`,
  cancel: `${write} +workflow.cancel`,
  retry: `${write} +workflow.retry`,
  fork: `${all} +workflow.fork`,
  list: `${read} +workflow.list`,
  get: `${read} +workflow.get`,
  result: `${read} +workflow.get +event.result`,
  output: `${read} +workflow.read`,
};
const byOlderCommand = {
  work: `${all} +event.subscribe +event.ack`,
  start: `${write} +event.publish`,
  signal: `${write} +event.publish`,
  cancel: `${write} +event.cancel`,
  retry: `${write} +redrivedeadletters`,
  fork: `${all} +event.publish`,
  list: `${read} +bucket.query`,
  get: `${read} +bucket.query`,
  result: `${read} +bucket.query +event.result`,
  output: `${read} +event.result`,
};

for (const [title, rulesOf] of Object.entries<(action: keyof typeof byAction) => string>({
  "+@read +@write": () => `${all} +@read +@write`,
  "+@event": () => `${all} +@event`,
  "the command of each action": (action) => byAction[action],
  "the commands of 0.2.0": (action) => byOlderCommand[action],
})) {
  test(`${title} is enough for workflows`, async (t) => {
    const { as, remote } = await serve(t);
    const workflows = async (action: keyof typeof byAction) =>
      (await as(rulesOf(action))).workflows;
    const isIn = (id: string, state: string) =>
      until(async () => (await remote.workflows.get(trial, id))?.state === state);
    const worker = (await workflows("work")).work(trial, { onFailure() {} });
    const [starter, signaller] = [await workflows("start"), await workflows("signal")];
    for (const id of ["a", "b"]) await starter.start(trial, id, id);
    failures = 1;
    await signaller.signal(trial, "a", "go", "fail");
    await Promise.race([isIn("a", "failed"), worker.done]);
    await (await workflows("retry")).retry(trial, "a");
    assert.equal(await (await workflows("result")).handle(trial, "a").result(), "a");
    await (await workflows("cancel")).cancel(trial, "b");
    await isIn("b", "cancelled");
    await (await workflows("fork")).fork(trial, "a", { id: "c", from: "fail" });
    await isIn("c", "completed");
    assert.equal((await (await workflows("get")).get(trial, "c"))?.state, "completed");
    assert.equal((await (await workflows("list")).list(trial)).items.length, 3);
    const chunks: unknown[] = [];
    for await (const { chunk } of (await workflows("output")).handle(trial, "a").stream())
      chunks.push(chunk);
    assert.deepEqual(chunks, ["chunk"]);
    await worker.close();
  });
}

test("the rules of a worker are enough for limits by key, but not for other groups", async (t) => {
  const { as, remote } = await serve(t);
  const keyed = defineWorkflow("trial", async (_flow, input: string) => input, {
    key: (input) => input,
    perKey: { concurrency: 1, runs: 1 },
  });
  const { workflows, events } = await as(`${byOlderCommand.work} ~mail`);
  const worker = workflows.work(keyed);
  const handle = await remote.workflows.start(keyed, "a", "a");
  assert.equal(await Promise.race([handle.result(), worker.done]), "a");
  const [group] = await remote.events.listGroups("workflow.trial");
  assert.equal(group?.limits?.perKey?.concurrency, 1);
  await assert.rejects(events.limitGroup("other", "workflow.trial", { concurrency: 1 }), denied);
  await assert.rejects(events.limitGroup("workers", "mail", { concurrency: 1 }), denied);
  await assert.rejects(events.listGroups("mail"), denied);
  await worker.close();
});

const mail = defineJob<string, string>("mail", { retry: { attempts: 2, backoffMs: 0 } });

for (const rules of ["+@read +@write", "+@event", "+event.subscribe +event.ack"]) {
  test(`${rules} is enough for the worker of a job with retries`, async (t) => {
    const { as, clock, remote } = await serve(t);
    const attempts: string[] = [];
    const worker = (await as(`~mail ${rules}`)).jobs.work(
      mail,
      { onFailure: ({ error }) => void attempts.push(String(error)) },
      async (to, run) => {
        await run.progress(1);
        await run.write("chunk");
        if (attempts.length === 0) throw new Error("first");
        return to;
      },
    );
    const { id } = await (
      await as("%W~mail +event.publish")
    ).jobs.add(mail, "ann", { at: clock.now() });
    const result = (await as("%R~mail +event.result")).jobs.handle(mail, id).result();
    await Promise.race([until(() => attempts.length > 0), worker.done]);
    assert.deepEqual(attempts, ["Error: first"]);
    await until(async () => {
      await clock.advance(1000);
      return (await remote.events.eventState("mail", id)) === "acknowledged";
    });
    assert.equal(await Promise.race([result, worker.done]), "ann");
    await worker.close();
  });
}

test("only a user who may consume a topic can send its dead letters elsewhere", async (t) => {
  const { as } = await serve(t);
  const setPolicy = async (rules: string) =>
    (await as(`~own ${rules}`)).events.setFailurePolicy("mail", { deadLetterTopic: "own" });
  await assert.rejects(setPolicy("%W~mail +@read +@write"), denied);
  await assert.rejects(setPolicy("~mail +@write +@observe"), denied);
  await setPolicy("~mail +@read +@write");
});

test("a batch cannot take the id of a batch whose join is in another topic", async (t) => {
  const { as } = await serve(t);
  const start = async (topic: string) => {
    const job = defineJob<number>(topic);
    // oxlint-disable-next-line unicorn/no-thenable -- the name of the option
    return (await as(`~${topic} +@all`)).jobs.batch("b", [job.call(1)], { then: job.call(2) });
  };
  await start("ann");
  await assert.rejects(start("max"), { code: "ALREADY_EXISTS" });
  await start("ann");
});
