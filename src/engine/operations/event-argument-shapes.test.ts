import assert from "node:assert/strict";
import { test } from "node:test";
import type { CallSignature } from "./check-calls.ts";
import { libraryEventOperations, txEventCallSignatures } from "./event-operations.ts";
import { nackOutcome } from "../events/nack-options.ts";

const handler = (): void => {};

const cases: readonly (readonly [
  row: CallSignature,
  args: readonly unknown[],
  isRight: boolean,
])[] = [
  [libraryEventOperations.work, [{ topic: "t", concurrency: 2, timeoutMs: 5 }, handler], true],
  [libraryEventOperations.work, [{ topic: "t", concurency: 2 }, handler], false],
  [libraryEventOperations.work, [{ topic: "t", group: "" }, handler], false],
  [libraryEventOperations.work, [{ topic: "t" }], false],
  [libraryEventOperations.subscribe, [{ topic: "t", from: "latest", credits: 5 }], true],
  [libraryEventOperations.subscribe, [{}], false],
  [libraryEventOperations.cancel, [{ topic: "t", ids: ["a"] }], true],
  [libraryEventOperations.cancel, [{ topic: "t", ids: ["a", 5] }], false],
  [txEventCallSignatures.ack, ["delivery"], true],
  [txEventCallSignatures.ack, [{ deliveryId: "delivery" }], true],
  [txEventCallSignatures.ack, [{ id: "a" }], false],
];

test("event operations accept their functions' arguments and nothing else", () => {
  for (const [at, [{ shapes }, args, isRight]] of cases.entries()) {
    assert.equal(
      shapes.every((shape, of) => shape.accepts(args[of])),
      isRight,
      `case ${at}`,
    );
  }
});

test("nackOutcome() names an unknown option", () => {
  nackOutcome("", { delayMs: 5 });
  assert.throws(() => nackOutcome("", { delay: 5 } as never), { message: /delay 5: expected/ });
});
