import assert from "node:assert/strict";
import { test } from "node:test";
import { keysFixture } from "../../../test/support/keys-fixture.ts";
import { must } from "../../base/assert.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import { pushElements } from "../../models/keys/lists/lists.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { elementsPrefixOfHeader, readRequestedRows } from "../transactions/key-rows.ts";
import { FetchedRowsView } from "./fetched-rows.ts";

test("FetchedRowsView completes a long scan in either direction with few fetches", async () => {
  const db = await keysFixture();
  const values = Array.from({ length: 5_000 }, (_, n) => Buffer.from(String(n)));
  db.run((tx, at) => pushElements(tx, at, { key: "k", end: "right", values }));
  const { tip } = db.shard;
  const name = db.context().space.header("k");
  for (const reverse of [false, true]) {
    const scan = (view: ReadView): string[] => {
      const prefix = must(elementsPrefixOfHeader(name, must(view.get(name))));
      return Array.from(view.range(prefix, keyAfterPrefix(prefix), { reverse }), String);
    };
    const rows = new FetchedRowsView(tip);
    for (let fetches = 0; tryOrUndefined(() => scan(rows)) === undefined; fetches++) {
      assert.ok(fetches < 5);
      const { names, others } = rows.takeMisses();
      for (const request of [...names, ...others.map(([, each]) => each)]) {
        rows.add(0, request, must(readRequestedRows(tip, [request])[0]));
      }
    }
    assert.deepEqual(scan(rows), scan(tip));
  }
});
