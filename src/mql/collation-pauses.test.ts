import { test } from "node:test";
import { assertQueriesPause } from "../../test/support/large-value-cases.ts";
import { LENGTH } from "../../test/support/paused-steps.ts";

test("queries pause inside of many collated strings", () => {
  const texts = Array.from({ length: LENGTH }, (_, at) => String(at));
  assertQueriesPause((end) => ({ list: [...texts, end] }), "en");
});

test("queries pause inside of a long collated string", () => {
  assertQueriesPause((end) => "café ".repeat(LENGTH) + end, "en");
});
