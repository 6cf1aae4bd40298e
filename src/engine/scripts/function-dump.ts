/** The payload of FUNCTION DUMP: an RDB opcode and the source of each library, then a footer. */
import { keyFromBytes } from "../../base/key.ts";
import {
  appendDumpFooter,
  verifyAndStripDumpFooter,
} from "../../models/keys/rdb/payload-footer.ts";
import { RdbInput } from "../../models/keys/rdb/rdb-input.ts";
import type { RdbParseGenerator } from "../../models/keys/rdb/rdb-input.ts";
import { RdbOutput } from "../../models/keys/rdb/rdb-output.ts";
import { runRdbParserOnBuffer } from "../../models/keys/rdb/read-value.ts";
import { checkLibraryLimit, totalLuaLibraryLimits } from "./function-rows.ts";
import { invalidScriptError } from "./script.ts";

const LIBRARY = 0xf5;
const END = 0xff;
const RDB_VERSION = 10;

export function dumpLibraries(sources: readonly string[]): Buffer {
  const out = new RdbOutput();
  for (const source of sources) out.raw([LIBRARY]).text(source);
  return appendDumpFooter(out, RDB_VERSION);
}

export function librarySourcesInDump(payload: Buffer): string[] {
  // The reader cannot detect the end of its input, so RDB's end-of-file opcode is appended.
  const bytes = Buffer.concat([verifyAndStripDumpFooter(payload), Buffer.of(END)]);
  return Array.from(runRdbParserOnBuffer(bytes, readSources()), (source) => keyFromBytes(source));
}

function* readSources(): RdbParseGenerator<void, Buffer> {
  const input = new RdbInput(totalLuaLibraryLimits.bytes);
  for (let count = 1; ; count++) {
    const opcode = (yield 1).readUInt8();
    if (opcode === END) return;
    if (opcode !== LIBRARY) throw invalidScriptError("given type is not a function");
    checkLibraryLimit("libraries", count);
    yield yield* input.text();
  }
}
