import { test } from "node:test";
import { assertQueriesPause } from "../../test/support/large-value-cases.ts";
import { LARGE_VALUE_LENGTH } from "../../test/support/paused-steps.ts";

test("queries pause inside of a document with many fields", () => {
  const fields = Array.from({ length: LARGE_VALUE_LENGTH }, (_, at) => [`f${at}`, at] as const);
  assertQueriesPause((end) => new Map<string, number>(fields).set("end", end));
});
