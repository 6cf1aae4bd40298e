import assert from "node:assert/strict";
import { test } from "node:test";
import { checkEventFieldNames } from "./event-names.ts";

const refused: readonly (readonly [fields: object, message: RegExp])[] = [
  [{ in: 0, delayMs: 60_000 }, /^Invalid event\.delayMs 60000: .*; did you mean in\?$/],
  [{ delay: 5 }, /did you mean in\?$/],
  [{ delay_ms: 5 }, /did you mean in\?$/],
  [{ runAt: 5 }, /did you mean at\?$/],
  [{ prio: 5 }, /did you mean priority\?$/],
  [{ Priority: 5 }, /did you mean priority\?$/],
  [{ metadata: {} }, /did you mean meta\?$/],
  [{ attempts: 5 }, /belong to the topic: configureTopic\(topic, { maxAttempts }\)$/],
  [{ maxAttempts: 5 }, /belong to the topic/],
  [{ retries: 5 }, /belong to the topic/],
  [{ replace: true }, /it is an option: publish\(event, { replace: true }\)$/],
  [{ allowDuplicate: true }, /it is an option/],
];

test("checkEventFieldNames() rejects the field names of other queues, and suggests the correct name", () => {
  // Check twice, because accepted names are cached.
  for (const [fields, message] of [...refused, ...refused]) {
    assert.throws(() => checkEventFieldNames(fields), { code: "INVALID_ARGUMENT", message });
  }
});

test("checkEventFieldNames() accepts an application's extra fields, and dead letters", () => {
  const accepted: readonly object[] = [
    { customer: "ann", total: 5, tags: [] },
    { delay: undefined, replace: false, allowDuplicate: "x" },
    { attempts: 3, lastError: "x", deadAt: 5, group: "g" },
  ];
  for (const fields of accepted) checkEventFieldNames(fields);
});
