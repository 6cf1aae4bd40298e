import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { TurnQueues } from "./turn-queues.ts";

/** Each write is named by its time limit. The first one has the turn. */
function queueOf(...limits: number[]) {
  const clock = new SimulatedClock();
  const queues = new TurnQueues(clock);
  const begun: number[] = [];
  const turns = limits.map((ms) => {
    const turn = queues.join("q", clock.monotonic() + ms);
    void Promise.resolve(turn.begun).then(() => begun.push(ms));
    return turn;
  });
  const endAfter = async (ms: number): Promise<void> => {
    await clock.advance(0);
    await clock.advance(ms);
    turns[limits.indexOf(begun.at(-1) ?? assert.fail())]?.end();
    await clock.advance(0);
  };
  return { queues, begun, turns, endAfter };
}

test("TurnQueues keeps the order of writes that have enough time left", async () => {
  const { queues, begun, endAfter } = queueOf(900, 500, Number.POSITIVE_INFINITY, 700);
  for (let turn = 0; turn < 4; turn++) await endAfter(50);
  assert.deepEqual(begun, [900, 500, Number.POSITIVE_INFINITY, 700]);
  assert.equal(queues.has("q"), false);
});

test("TurnQueues chooses the write with the most time if none has enough", async () => {
  const { begun, endAfter } = queueOf(900, 110, 250, 150);
  await endAfter(100);
  assert.deepEqual(begun, [900, 250]);
});

test("TurnQueues does not take a turn that reached its deadline for a fast one", async () => {
  const { queues, endAfter } = queueOf(900, 110, 105);
  await endAfter(100);
  await endAfter(10);
  assert.equal(queues.turnMs("q"), 100);
});

test("TurnQueues ignores a second end of a turn", async () => {
  const { begun, turns, endAfter } = queueOf(900, 800, 700);
  await endAfter(1);
  turns[0]?.end();
  await endAfter(1);
  assert.deepEqual(begun, [900, 800, 700]);
});
