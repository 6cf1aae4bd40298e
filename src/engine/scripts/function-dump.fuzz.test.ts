import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { isCronosError } from "../../base/errors.ts";
import {
  appendDumpFooter,
  verifyAndStripDumpFooter,
} from "../../models/keys/rdb/payload-footer.ts";
import { RdbOutput } from "../../models/keys/rdb/rdb-output.ts";
import { dumpLibraries, librarySourcesInDump } from "./function-dump.ts";

test("librarySourcesInDump() reads a dump back, and reads or rejects a changed one", () => {
  const lists = fc.array(fc.string(), { minLength: 1 });
  fc.assert(
    fc.property(lists, fc.nat(), fc.nat(255), (sources, at, byte) => {
      const payload = dumpLibraries(sources);
      assert.deepEqual(librarySourcesInDump(payload), sources);
      const body = verifyAndStripDumpFooter(payload);
      body[at % body.length] = byte;
      try {
        librarySourcesInDump(appendDumpFooter(new RdbOutput().raw(body), 10));
      } catch (error) {
        assert.ok(isCronosError(error) && error.kind === "request", String(error));
      }
    }),
  );
});
