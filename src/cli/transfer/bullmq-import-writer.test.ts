import assert from "node:assert/strict";
import { test } from "node:test";
import { freePort } from "../../../test/support/real-server.ts";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { BullmqImportWriter } from "./bullmq-import-writer.ts";
import type { TransferFlags } from "./transfer-options.ts";

function publish(given: TransferFlags, payloads: readonly string[]): Promise<string> {
  return runAndSummarize(async (tally) => {
    const target = new BullmqImportWriter(given, tally);
    await target.openTopic("mails", { maxAttempts: 1 });
    await target.publish(
      "mails",
      payloads.map((payload, at) => ({ id: `a/${at}`, payload })),
    );
  });
}

test("BullmqImportWriter predicts which jobs are written, skipped and refused", async (t) => {
  const { http: server } = await startInProcessServer(t);
  for (const dryRun of [true, false]) {
    assert.equal(await publish({ server, dryRun }, ["1", "2"]), "2 items written\n");
  }
  for (const dryRun of [true, false]) {
    const summary = await publish({ server, dryRun }, ["1", "other", "3"]);
    assert.match(summary, /^1 item written, 1 skipped .*, 1 refused\nJob a\/1 of mails: another/);
  }
});

test("BullmqImportWriter needs no server for a dry run, and says so", async () => {
  const server = `http://127.0.0.1:${await freePort()}`;
  const summary = await publish({ server, dryRun: true }, ["1"]);
  assert.match(summary, /assumes an empty server\n1 item written/);
  await assert.rejects(publish({ server }, ["1"]), /No answer from/);
});
