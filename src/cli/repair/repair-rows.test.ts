import assert from "node:assert/strict";
import { test } from "node:test";
import { openWithRows, formatRows } from "../../../test/support/test-shard.ts";
import { RowCodec } from "../../store/lmdb/row-codec.ts";
import { recoverRowValues, repairRows } from "./repair-rows.ts";

/** Returns a damaged row as it would be found in the file, with the given number of wrong bytes. */
function damagedRow(key: string, value: string, wrongBytes: number) {
  const stored = new RowCodec("").store(key, Buffer.from(value));
  for (let at = 0; at < wrongBytes; at++) stored[at] = 0x21;
  return { key, stored };
}

test("repairRows() recovers each row from the best available source", async () => {
  const { shard, log } = await openWithRows("Zzzzza", "Zzzzzb", "Zzzzzc", "Zzzzzd");
  await shard.execute((tx) => tx.delete("Zzzzzb"));
  const rows = await recoverRowValues(
    [
      damagedRow("Zzzzza", "old", 3),
      damagedRow("Zzzzzb", "deleted since", 3),
      damagedRow("Zzzzze", "value", 1),
      damagedRow("Zzzzzf", "value", 3),
    ],
    log,
  );
  const { repaired, lost } = await shard.execute((tx) => repairRows(tx, rows));
  assert.equal(formatRows(shard.tip), "Zzzzza=0 Zzzzzc=0 Zzzzzd=0 Zzzzze=value");
  assert.deepEqual(
    repaired.map((text) => text.replace(/^.*: /, "")),
    [
      "its newest value was in the log",
      "its newest value was in the log",
      "one wrong byte was corrected",
    ],
  );
  assert.match(lost.join(), /^Key f of the ordered map/);
});
