import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import fc from "fast-check";
import { BSON } from "mongodb";
import { rounds, testSeed } from "../../../test/support/torture.ts";
import { isCronosError } from "../../base/errors.ts";
import { reportUnappliedOplog } from "./oplog-file.ts";
import { TransferProgressTracker } from "./transfer-progress-tracker.ts";

const write = fc.record({
  op: fc.constantFrom("i", "u", "d", "n"),
  ns: fc.constantFrom("shop.a", "shop.b.c", "config.transactions"),
});

test("reportUnappliedOplog() counts each write, also in transactions, and refuses damage", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-oplog-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const refusedOf = async (bytes: Buffer): Promise<number> => {
    writeFileSync(join(folder, "oplog.bson"), bytes);
    const tally = new TransferProgressTracker("documents", { write: undefined, now: () => 0 });
    await reportUnappliedOplog(folder, undefined, tally);
    return tally.refused;
  };
  const groups = fc.array(fc.array(write, { maxLength: 3 }), { minLength: 1, maxLength: 4 });
  const property = fc.asyncProperty(groups, fc.nat(), fc.nat(255), async (all, at, byte) => {
    const bytes = Buffer.concat(
      all.map((applyOps) => {
        const transaction = { op: "c", ns: "admin.$cmd", o: { applyOps } };
        return BSON.serialize(applyOps.length === 1 ? { ...applyOps[0] } : transaction);
      }),
    );
    const expected = all.flat().filter(({ op, ns }) => op !== "n" && ns.startsWith("shop."));
    assert.equal(await refusedOf(bytes), expected.length);
    await assert.rejects(refusedOf(bytes.subarray(0, -1)), /oplog.bson is damaged or cut/);
    bytes[at % bytes.length] = byte;
    await refusedOf(bytes).catch((error: unknown) => {
      assert.ok(isCronosError(error) && /is damaged/.test(error.message), String(error));
    });
  });
  await fc.assert(property, { seed: testSeed, numRuns: rounds(25, 3_000) });
});
