/** All points at which the test has found a fault, whatever the seed selects elsewhere. */
import { test } from "node:test";
import { sweepSelected } from "../sweep.ts";

for (const selector of [
  "mongo large insertMany in a transaction/one shard/abort",
  "mongo bulkWrite in a transaction/divided/abort",
  "mongo update* in a transaction/*/connection limit",
  "mongo updates/divided/full disk",
  "mongo retryable unordered upserts/divided by key/kill",
  "resp BEGIN on many documents/divided/disconnect",
  "resp MULTI*/*/size limit",
  "resp MSET/three shards/size limit",
  "resp * on documents/three shards/revocation",
  "grpc events.forkRun in a transaction/*/size limit",
  "grpc ack/divided/revocation",
  "http run a schedule/three shards/kill",
  "grpc bucket.updateMany/*/takeover",
  "grpc events.*Events/divided/takeover",
  "grpc events.publishBatch*/divided/takeover",
  "grpc events.publishBatch with retries/*/connection limit",
  "grpc events.createGroup/one shard/connection limit",
]) {
  test(selector, async (t) => void (await sweepSelected(t, selector)));
}
