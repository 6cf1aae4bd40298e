import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { dayMs, ignoreFailures, openLibrary } from "../../../test/support/library-database.ts";
import { defineJob } from "../define-job.ts";
import { defineWorkflow } from "./define-workflow.ts";

test("the input's schema runs once per run, however the run was started", async (t) => {
  const { workflows, events, clock } = await openLibrary(t);
  let orders = 0;
  const due = z.coerce.date().refine((date) => date.getTime() > clock.now());
  const schema = z.object({ order: z.number().default(() => ++orders), due });
  const workflow = defineWorkflow(
    "w",
    async (flow, input) => {
      await flow.sleep("until", input.due);
      return [input.order, input.due.getTime()];
    },
    { schema },
  );
  workflows.work(workflow);
  const at = clock.now() + dayMs;
  await workflows.start(workflow, "1", { due: new Date(at) });
  await events.publish({ topic: "workflow.w", id: "2", payload: `{"due":${at}}` });
  await clock.advance(dayMs);
  for (const n of [1, 2])
    assert.deepEqual(await workflows.handle(workflow, `${n}`).result(), [n, at]);
});

test("a schema may transform its input, create instances, or take nothing", async (t) => {
  const { workflows, jobs } = await openLibrary(t);
  const schema = z.string().transform((text) => new URL(text));
  const host = defineWorkflow("host", async (_, url) => url.host, { schema });
  const empty = defineWorkflow("empty", async (_, input) => typeof input, { schema: z.void() });
  const tick = defineJob("tick", { schema: z.void() });
  workflows.work(host);
  workflows.work(empty);
  jobs.work(tick, {}, (data) => assert.equal(data, undefined));
  assert.equal(
    await (await workflows.start(host, "a", "http://shop.example")).result(),
    "shop.example",
  );
  assert.equal(await (await workflows.start(empty, "a", undefined)).result(), "undefined");
  await (await jobs.add(tick, undefined)).result();
  await jobs.add(defineJob("fetch", { schema }), "http://shop.example");
  // @ts-expect-error -- neither the input type nor the output type
  await assert.rejects(jobs.add(defineJob("fetch", { schema }), 5), { code: "INVALID_ARGUMENT" });
  assert.equal(defineJob<URL, string>("explicit", { schema }).schema, schema);
});

test("signals are typed and parsed, also if their sender has no definition", async (t) => {
  const { workflows } = await openLibrary(t);
  const signals = { paid: z.string().transform(Number), left: z.void() };
  const workflow = defineWorkflow(
    "w",
    async (flow) => {
      const first = await flow.waitFor("paid");
      const next = await flow.select("next", { signals: ["paid", "left"] });
      return next?.signal === "paid" && next.data + (first ?? 0);
    },
    { signals },
  );
  const handle = await workflows.start(workflow, "a", undefined);
  // @ts-expect-error -- not the signal's type
  await assert.rejects(workflows.signal(workflow, "a", "paid", true), /signal "paid" is invalid/);
  await workflows.signal(workflow, "a", "paid", "1");
  for (const data of [false, 7, "2"]) await workflows.signal("w", "a", "paid", data);
  workflows.work(workflow);
  assert.equal(await handle.result(), 3);
});

test("a nested Map is refused unless types are kept", async (t) => {
  const { workflows } = await openLibrary(t);
  const value = { at: new Date(5), byId: new Map([[1n, new Set(["a"])]]) };
  const plain = defineWorkflow("plain", (flow) => flow.step("read", () => value));
  const typed = defineWorkflow(
    "typed",
    (flow, input: typeof value) => flow.step("echo", () => input),
    { keepTypes: true },
  );
  workflows.work(plain, ignoreFailures);
  workflows.work(typed);
  await assert.rejects(
    (await workflows.start(plain, "a", undefined)).result(),
    /"byId".*keepTypes/,
  );
  assert.deepEqual(await (await workflows.start(typed, "a", value)).result(), value);
  assert.deepEqual((await workflows.get(typed, "a"))?.result, {
    at: value.at.toJSON(),
    byId: [["1", ["a"]]],
  });
});
