import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { sleep } from "../ports/sleep.ts";
import { switchBrokerWhenIsolated } from "./switch-broker.ts";

test("a connection switches servers only if its server fails and another one works", async () => {
  const clock = new SimulatedClock();
  const state = { current: "a" as string | undefined, answering: "abc", running: "abc" };
  let isInMinority = false;
  const warnings: string[] = [];
  const watching = switchBrokerWhenIsolated(
    {
      servers: ["a", "b", "c"],
      current: () => state.current,
      answers: async () => state.answering.includes(state.current ?? ""),
      probe: async (server) => {
        if (state.answering.includes(server)) return "answers";
        return state.running.includes(server) ? "connects" : "unreachable";
      },
      moveTo: async (server) => void (state.current = server),
    },
    clock,
    { warn: (message) => warnings.push(message), onMinority: (isSo) => (isInMinority = isSo) },
  );
  const steps = [
    ["abc", "a"],
    ["", "a"],
    ["c", "c"],
    ["abc", "c"],
  ] as const;
  for (const [answering, expected] of steps) {
    state.answering = answering;
    await clock.advance(10_000);
    assert.equal(state.current, expected, `while "${answering}" answer`);
  }
  assert.match(warnings.join("\n"), /^NATS server a cannot reach the streams: switching to c.*$/);
  const outages = [
    ["bc", "", false],
    ["c", "", true],
    ["abc", "abc", false],
  ] as const;
  for (const [running, answering, expected] of outages) {
    Object.assign(state, { running, answering });
    await clock.advance(2_000);
    assert.equal(isInMinority, expected, `while "${running}" run`);
  }
  state.current = undefined;
  await clock.advance(2_000);
  await watching;
});

test("a connection does not move to a cut-off stream leader that briefly still responds", async () => {
  const clock = new SimulatedClock();
  let current: string | undefined = "a";
  const watching = switchBrokerWhenIsolated(
    {
      servers: ["a", "b", "c"],
      current: () => current,
      answers: () => sleep(clock, 1_000).then(() => false),
      async probe(server) {
        return server === "b" && clock.monotonic() < 3_500 ? "answers" : "connects";
      },
      moveTo: async (server) => void (current = server),
    },
    clock,
    { onMinority: () => {} },
  );
  await clock.advance(10_000);
  assert.equal(current, "a");
  current = undefined;
  await clock.advance(5_000);
  await watching;
});
