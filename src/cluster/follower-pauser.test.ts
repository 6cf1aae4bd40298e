import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { FollowerApplyPauser } from "./follower-pauser.ts";

/** Creates a follower that is paused at record 0 and has the records up to `last` left to apply. */
function held(last: number) {
  const clock = new SimulatedClock();
  const state = { index: 0 };
  const gate = new FollowerApplyPauser(clock, 1_000, () => state.index);
  assert.equal(gate.hold(), 0);
  const follow = async (): Promise<void> => {
    while (state.index < last) {
      for (let wait; (wait = gate.before(state.index + 1));) await wait;
      state.index++;
      gate.applied();
    }
  };
  return { clock, state, gate, followed: follow() };
}

for (const index of [0, 3, 5]) {
  test(`a paused follower is read at record ${index}, and then resumes`, async () => {
    const { clock, state, gate, followed } = held(5);
    await clock.advance(500);
    assert.equal(state.index, 0);
    assert.equal(await gate.readAt(index, () => state.index), index);
    await followed;
  });
}

test("the gate opens by itself, and the follower cannot be read then", async () => {
  const { clock, state, gate, followed } = held(5);
  await clock.advance(1_000);
  await followed;
  await assert.rejects(
    gate.readAt(5, () => state.index),
    { code: "UNAVAILABLE" },
  );
});

test("a follower that does not get to the record in time is not read", async () => {
  const { clock, state, gate } = held(2);
  const refused = assert.rejects(
    gate.readAt(3, () => state.index),
    /not at record 3/,
  );
  await clock.advance(1_000);
  await refused;
});

test("a follower that is paused in the middle of a record reports that record", async () => {
  let index = 0;
  const gate = new FollowerApplyPauser(new SimulatedClock(), 1_000, () => index);
  assert.equal(gate.before(1), undefined);
  const heldAt = gate.hold();
  index++;
  gate.applied();
  assert.equal(await gate.readAt(heldAt, () => index), 1);
});
