import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture, T0 } from "../../../test/support/engine-fixture.ts";
import { withEventAuditing } from "./audited-events.ts";

test("changes are audited, except failed, empty and routine ones", async (t) => {
  const db = await EngineFixture.start(t);
  const { changes } = db.engine.users;
  const as = (isAtConsole: boolean) => {
    const actor = { name: "ann", isAtConsole };
    return withEventAuditing(db.events, { changes, actor, namespace: "global" });
  };
  const program = as(false);
  const person = as(true);
  await db.publishRange(0, 5, T0 + 60_000);
  await program.createGroup("g", "t");
  await program.cancelEvents({ topic: "t", ids: ["e0"] });
  await program.deleteGroup("none", "t");
  await assert.rejects(program.pauseSchedule("t", "none", true));
  await person.cancelEvents({ topic: "t", ids: ["e1"] });
  await program.rescheduleEvents({ topic: "t", prefix: "e" }, Date.UTC(2100, 0));
  await program.limitGroup("g", "t", { concurrency: 2 });
  await program.pauseGroup("g", "t", false);
  await db.kill();
  const noted = (await db.engine.monitors.of("global").changes({})).changes.toReversed();
  assert.deepEqual(
    noted.map(({ operation, ids, detail }) => [operation, detail ?? ids?.[0]]),
    [
      ["cancelled the event", "e1"],
      ["moved events", "count 3, prefix e, to 2100-01-01T00:00:00.000Z"],
      ["limited the group", "concurrency 2"],
      ["resumed the group", undefined],
    ],
  );
});
