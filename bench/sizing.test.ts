import assert from "node:assert/strict";
import { test } from "node:test";
import { benchSizing } from "./sizing.ts";

test("benchSizing() finds at least the bytes of the keys on disk", async () => {
  const { diskBytes, processorUs, memoryMb } = await benchSizing("keys", 3_000);
  assert.ok(diskBytes > 100 && diskBytes < 2_000, `${diskBytes} bytes`);
  assert.ok(processorUs > 0 && memoryMb > 0);
});
