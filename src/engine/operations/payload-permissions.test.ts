import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture, T0 } from "../../../test/support/engine-fixture.ts";
import { withEventPermissionChecks } from "./guarded-events.ts";

const names = { isCommand: () => true, isCategory: () => true };
const topic = "t";

test("payloads are shown and searchable only with the payload permission", async (t) => {
  const db = await EngineFixture.start(t, { topic: { maxAttempts: 1 } });
  const { users, monitors } = db.engine;
  await db.publish("dead", T0, { payload: "secret" });
  const inbox = await db.subscribe();
  for (const event of inbox.take()) await inbox.nack(event, "no");
  await db.publish("later", T0 + 60_000, { payload: "secret" });
  await db.events.schedule({ topic, name: "s", cron: "@yearly", payload: "secret" });
  const cases = [
    ["~* +@observe", false],
    ["~* +@observe +@payloads", true],
    ["~* +@read", true],
    ["~* +@read +@observe", true],
    ["~* +@all -@payloads", false],
    ["~* +@all -@read +@observe", false],
    ["~* +@observe (~other +@read)", false],
  ] as const;
  for (const [rules, isShown] of cases) {
    await users.change("ann", ["reset", ...rules.split(" ")], names);
    const account = users.find("ann") ?? assert.fail();
    const events = withEventPermissionChecks(db.events, { account, namespace: "global" });
    const monitor = monitors.of("global", account);
    const items = [
      await events.get(topic, "later"),
      ...(await events.listPending({ topic })).items,
      ...(await events.listDeadLetters({ topic })).items,
      ...(await events.listSchedules()),
      ...(await monitor.search({ text: "LATER" })).items,
      ...(await monitor.deadLetters({})).items,
      ...(await monitor.schedules({})).schedules,
      (await monitor.eventDetails(topic, "dead"))?.whereabouts?.event,
    ];
    for await (const event of events.replay({ topic })) items.push(event);
    const payloads = items.map((item) => String(Buffer.from(item?.payload ?? "none")));
    assert.deepEqual(
      payloads,
      Array.from({ length: 10 }, () => (isShown ? "secret" : "")),
      rules,
    );
    const probe = { text: "sec" };
    const found = [await monitor.search(probe), await monitor.deadLetters(probe)];
    assert.deepEqual(
      found.map((page) => page.items.length),
      isShown ? [2, 1] : [0, 0],
      rules,
    );
    if (!isShown) assert.throws(() => events.replayEncoded({ topic }), /\+@payloads/);
  }
  await users.change("ann", ["reset", "~*", "+@observe", "+event.cancel"], names);
  const task = { action: "cancel", filter: { topic, text: "sec" }, dryRun: true } as const;
  assert.equal((await monitors.of("global", users.find("ann")).startTask(task)).matched, 0);
});

test("a task's payload search text is shown only with the payload permission", async (t) => {
  const db = await EngineFixture.start(t);
  const { users, monitors } = db.engine;
  await db.publish("later", T0 + 60_000, { payload: "secret" });
  const request = { action: "cancel", filter: { topic, text: "secret" } } as const;
  const { id } = await monitors.of("global").startTask(request);
  for (const [rule, text] of [
    ["-@payloads", "(hidden)"],
    ["+@payloads", "secret"],
  ] as const) {
    await users.change("ann", ["reset", "~*", "+@observe", rule], names);
    const monitor = monitors.of("global", users.find("ann"));
    const tasks = [...(await monitor.tasks()), await monitor.task(id)];
    assert.deepEqual(
      tasks.map(({ filter }) => filter.text),
      [text, text],
    );
  }
});
