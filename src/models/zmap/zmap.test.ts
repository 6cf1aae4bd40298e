import assert from "node:assert/strict";
import { test } from "node:test";
import { RowStore } from "../../../test/support/row-store.ts";
import { finishSteps } from "../../base/steps.ts";
import { estimateZMapRangeBytes } from "./estimate-size.ts";
import { createAtomicMutation } from "./mutations.ts";
import { UNHASHED_KEY_BYTES_MAX, ZMapKeyspace } from "./rows.ts";
import {
  KEY_BYTES_MAX,
  VALUE_BYTES_MAX,
  modifyZMapValueWithoutRead,
  getZMapValue,
  setZMapValue,
} from "./zmap.ts";

test("modifyZMapValueWithoutRead() changes values under short and long keys", () => {
  const store = new RowStore();
  const space = new ZMapKeyspace(1);
  for (const key of ["k", "k".repeat(UNHASHED_KEY_BYTES_MAX + 1)]) {
    const add = createAtomicMutation("ADD", Buffer.from([2]));
    store.run((tx) => modifyZMapValueWithoutRead(tx, space, { key, change: add }));
    store.run((tx) => modifyZMapValueWithoutRead(tx, space, { key, change: add }));
    assert.deepEqual(getZMapValue(store, space, key), Buffer.from([4]));
    store.run((tx) => modifyZMapValueWithoutRead(tx, space, { key, change: () => undefined }));
    assert.equal(getZMapValue(store, space, key), undefined);
  }
});

test("setZMapValue() refuses keys and values that are too large, naming the bound", () => {
  const store = new RowStore();
  const space = new ZMapKeyspace(1);
  const key = "k".repeat(KEY_BYTES_MAX + 1);
  assert.throws(() => store.run((tx) => setZMapValue(tx, space, { key, value: Buffer.alloc(0) })), {
    code: "TOO_LARGE",
  });
  const value = Buffer.alloc(VALUE_BYTES_MAX + 1);
  assert.throws(() => store.run((tx) => setZMapValue(tx, space, { key: "k", value })), {
    code: "TOO_LARGE",
  });
});

test("estimateZMapRangeBytes() returns 0 for a small range and is close for a large one", () => {
  const store = new RowStore();
  const space = new ZMapKeyspace(1);
  store.run((tx) => setZMapValue(tx, space, { key: "a", value: Buffer.from("1") }));
  assert.equal(finishSteps(estimateZMapRangeBytes(store, space, {})), 0);
  store.run((tx) => {
    for (let index = 0; index < 30_000; index++) {
      const key = `key-${String(index).padStart(5, "0")}`;
      setZMapValue(tx, space, { key, value: Buffer.alloc(91) });
    }
  });
  const estimate = finishSteps(estimateZMapRangeBytes(store, space, { begin: "key" }));
  assert.ok(estimate > 2_000_000 && estimate < 4_500_000, String(estimate));
});
