import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import {
  evalScriptStore,
  deleteAllScripts,
  loadedScriptStore,
  storedScriptSource,
} from "./script-rows.ts";

test("evaluated scripts are bounded in number and size, and evict no loaded one", async (t) => {
  const { engine } = await memoryEngine();
  t.after(() => engine.close());
  engine.openSession().write((tx) => {
    const rows = (): number => [...tx.range("Pe", "Pf")].length;
    loadedScriptStore.add(tx, "loaded", "kept");
    for (let n = 0; n < 600; n++) evalScriptStore.add(tx, String(n), `return ${n}`);
    const found = ["loaded", "99", "100"].map((sha) => storedScriptSource(tx, sha));
    assert.deepEqual([found, rows()], [["kept", undefined, "return 100"], 1 + 2 * 500]);
    for (const sha of "abc") evalScriptStore.add(tx, sha, " ".repeat(3e6));
    assert.equal(rows(), 1 + 2 * 2);
    deleteAllScripts(tx);
    assert.deepEqual([storedScriptSource(tx, "loaded"), rows()], [undefined, 0]);
  });
});
