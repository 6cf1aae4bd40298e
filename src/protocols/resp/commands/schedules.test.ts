import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import { LocalRespClient } from "../../../../test/support/local-resp-client.ts";

const everyMinute = JSON.stringify({ cron: "@every 1m", payload: "secret" });

async function start(t: TestContext) {
  const fixture = await EngineFixture.start(t);
  const client = new LocalRespClient(fixture.engine, fixture.clock);
  const call = (...words: [string, ...string[]]) => client.call(...words);
  const list = async (...topic: string[]) => {
    const all = (await call("SCHEDULE.LIST", ...topic)) as string[];
    return all.map((json) => JSON.parse(json) as Record<string, unknown>);
  };
  return { fixture, call, list };
}

test("the SCHEDULE commands create, pause, run and delete a schedule", async (t) => {
  const { fixture, call, list } = await start(t);
  assert.match(String(await call("SCHEDULE.SET", "t", "a", everyMinute)), /"nextAt":\d+/);
  assert.equal(await call("SCHEDULE.PAUSE", "t", "a"), "OK");
  await fixture.advance(60_000);
  assert.equal(await call("SCHEDULE.RESUME", "t", "a"), "OK");
  await fixture.advance(60_000);
  const [{ runs, payload, paused } = {}] = await list("t");
  assert.deepEqual({ runs, payload, paused }, { runs: 1, payload: "secret", paused: false });
  const id = String(await call("SCHEDULE.RUN", "t", "a"));
  assert.equal(await fixture.events.eventState("t", id), "ready");
  assert.equal(await call("SCHEDULE.DELETE", "t", "a"), "1");
  assert.equal(await call("SCHEDULE.DELETE", "t", "a"), "0");
  assert.deepEqual(await list(), []);
});

test("SCHEDULE.SET uses the topic that was authorized, not one in the JSON", async (t) => {
  const { call, list } = await start(t);
  await call("SCHEDULE.SET", "t", "a", '{"topic":"other","cron":"@daily","payload":"x"}');
  assert.deepEqual(
    (await list()).map(({ topic }) => topic),
    ["t"],
  );
});

test("SCHEDULE.LIST hides the topics and payloads that the user may not see", async (t) => {
  const { call, list } = await start(t);
  for (const topic of ["mine", "other"]) await call("SCHEDULE.SET", topic, "a", everyMinute);
  await call("ACL", "SETUSER", "ann", "on", ">pw", "+@observe", "~mine");
  await call("AUTH", "ann", "pw");
  assert.deepEqual(
    (await list()).map(({ topic, payload }) => [topic, payload]),
    [["mine", undefined]],
  );
});

test("EVENT.POLICY sets the attempts and the dead-letter topic", async (t) => {
  const { fixture, call } = await start(t);
  const policy = JSON.stringify({ retry: { attempts: 1 }, deadLetterTopic: "dead" });
  assert.equal(await call("EVENT.POLICY", "t", policy), "OK");
  await call("EVENT.PUBLISH", "t", "a", "IN", "0", "x");
  const taken = await call("EVENT.TAKE", "t", "GROUP", "workers", "BLOCK", "0");
  await call("EVENT.NACK", String(taken?.[0]?.[0]));
  await fixture.waitForIdle();
  assert.equal(await fixture.events.eventState("t", "a"), "dead");
  assert.equal(await fixture.events.eventState("dead", "a"), "ready");
});

test("invalid schedules and policies are refused with the name of the field", async (t) => {
  const { call } = await start(t);
  const cases: readonly (readonly [[string, ...string[]], RegExp])[] = [
    [["SCHEDULE.SET", "t", "a", "{"], /Invalid Schedule "{": expected JSON/],
    [["SCHEDULE.SET", "t", "a", "5"], /Invalid Schedule 5: expected an object/],
    [["SCHEDULE.SET", "t", "a", '{"cron":"@daily"}'], /payload/],
    [["SCHEDULE.SET", "t", "a", '{"cron":"soon","payload":"x"}'], /soon/],
    [["SCHEDULE.PAUSE", "t", "unknown"], /^-ERR/],
    [["SCHEDULE.LIST", "t", "more"], /wrong number of arguments/],
    [["EVENT.POLICY", "t", '{"retry":{"attempts":0}}'], /retry\.attempts/],
  ];
  for (const [words, expected] of cases) assert.match(String(await call(...words)), expected);
});
