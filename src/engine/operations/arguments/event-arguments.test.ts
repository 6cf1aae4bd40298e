import assert from "node:assert/strict";
import { test } from "node:test";
import type { Row } from "../check-calls.ts";
import { eventRows, eventScopeRows } from "./event-arguments.ts";
import { checkNackOptions } from "../../events/nack-options.ts";

const handler = (): void => {};

const cases: readonly (readonly [row: Row, args: readonly unknown[], isRight: boolean])[] = [
  [eventRows.work, [{ topic: "t", concurrency: 2, timeoutMs: 5 }, handler], true],
  [eventRows.work, [{ topic: "t", concurency: 2 }, handler], false],
  [eventRows.work, [{ topic: "t", group: "" }, handler], false],
  [eventRows.work, [{ topic: "t" }], false],
  [eventRows.subscribe, [{ topic: "t", from: "latest", credits: 5 }], true],
  [eventRows.subscribe, [{}], false],
  [eventRows.cancel, [{ topic: "t", ids: ["a"] }], true],
  [eventRows.cancel, [{ topic: "t", ids: ["a", 5] }], false],
  [eventScopeRows.ack, ["delivery"], true],
  [eventScopeRows.ack, [{ deliveryId: "delivery" }], true],
  [eventScopeRows.ack, [{ id: "a" }], false],
];

test("rows of events take what their functions do, and nothing else", () => {
  for (const [at, [{ shapes }, args, isRight]] of cases.entries()) {
    assert.equal(shapes.every((shape, of) => shape.accepts(args[of])), isRight, `case ${at}`);
  }
});

test("checkNackOptions() names an option that is none", () => {
  checkNackOptions({ delayMs: 5 });
  assert.throws(() => checkNackOptions({ delay: 5 }), { message: /delay 5: expected/ });
});
