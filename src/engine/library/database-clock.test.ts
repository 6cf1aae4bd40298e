import assert from "node:assert/strict";
import { test } from "node:test";
import { hasCode } from "../../../test/support/test-shard.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { SystemDatabaseClock } from "./database-clock.ts";

test("SystemDatabaseClock.after() validates its arguments and can be cancelled", () => {
  const clock = new SystemDatabaseClock(new RealClock());
  const after = (...args: unknown[]): unknown => Reflect.apply(clock.after, clock, args);
  assert.throws(() => after("5", () => {}), hasCode("INVALID_ARGUMENT"));
  assert.throws(() => after(5), /Invalid clock\.after\(\) fire undefined: expected a function/);
  clock.after(600_000, () => assert.fail("It was cancelled")).cancel();
});
