import assert from "node:assert/strict";
import { test } from "node:test";
import type { MemoryDatabase } from "../library/database-api.ts";
import { withClockArgumentChecks } from "../library/database-clock.ts";
import { open } from "../open/open.ts";

test("forwardMissingMembers() preserves the clock members of the first release", async (t) => {
  const db = withClockArgumentChecks(await open(":memory:")) as Pick<
    MemoryDatabase,
    "clock" | "close"
  >;
  t.after(() => db.close());
  for (const name of ["now", "monotonic", "at", "soon", "keepAlive", "after", "advance", "step"]) {
    assert.equal(typeof Reflect.get(db.clock, name), "function", name);
  }
  const monotonic = Reflect.get(db.clock, "monotonic");
  const start = db.clock.now();
  await db.clock.advance(5);
  db.clock.step(-60_000);
  assert.deepEqual([db.clock.now() - start, monotonic()], [5 - 60_000, 5]);
  assert.throws(() => db.clock.step(0.5), /Invalid clock\.step\(\) ms 0\.5: expected an integer/);
  assert.deepEqual(Object.keys(db.clock), []);
});
