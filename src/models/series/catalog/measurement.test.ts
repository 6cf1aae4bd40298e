import assert from "node:assert/strict";
import { test } from "node:test";
import { Measurement } from "./measurement.ts";

test("Measurement lists the type variants of a field, newest first", () => {
  const m = new Measurement({ id: 1, databaseId: 1, name: "m" }, {});
  const a = { id: 0, name: "v", type: 1 } as const;
  const b = { id: 1, name: "w", type: 1 } as const;
  const c = { id: 2, name: "v", type: 2 } as const;
  for (const field of [a, b, c]) m.setField(field);
  assert.equal(m.field("v"), c);
  assert.deepEqual(m.variantsOf("v"), [c, a]);
  assert.deepEqual(m.newestFields, [b, c]);
  const set = { ...c, isSet: true };
  m.setField(set);
  assert.deepEqual(m.variantsOf("v"), [set, a]);
  m.renameField("v", "x");
  assert.deepEqual(
    m.variantsOf("x").map(({ name }) => name),
    ["x", "x"],
  );
  assert.deepEqual([m.variantsOf("v"), m.field("v")], [[], undefined]);
  m.dropNewestField();
  assert.deepEqual(m.variantsOf("x"), [{ ...a, name: "x" }]);
  assert.equal(m.newestFields, m.fields);
});
