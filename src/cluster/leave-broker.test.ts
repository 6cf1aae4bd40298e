import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { leaveCutOffBrokers } from "./leave-broker.ts";

test("a connection leaves its server only for one that answers when that does not", async () => {
  const clock = new SimulatedClock();
  const state = { current: "a" as string | undefined, answering: "abc" };
  const warnings: string[] = [];
  const watching = leaveCutOffBrokers(
    {
      servers: ["a", "b", "c"],
      current: () => state.current,
      answers: async (server = state.current ?? "") => state.answering.includes(server),
      moveTo: async (server) => void (state.current = server),
    },
    clock,
    (message) => warnings.push(message),
  );
  const steps = [["abc", "a"], ["", "a"], ["c", "c"], ["abc", "c"]] as const;
  for (const [answering, expected] of steps) {
    state.answering = answering;
    await clock.advance(10_000);
    assert.equal(state.current, expected, `while "${answering}" answer`);
  }
  assert.match(warnings.join("\n"), /^NATS server a does not reach the streams, but c does.*$/);
  state.current = undefined;
  await clock.advance(2_000);
  await watching;
});
