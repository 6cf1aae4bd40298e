import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { serveDatabase } from "../../test/support/grpc-database.ts";
import { RpcClient } from "./rpc-client.ts";
import { requestOf } from "./transaction-requests.ts";
import { encodeTransactionRequest, TransactionStream } from "./transaction-stream.ts";
import { Expectation } from "../engine/library/atomic/expectation.ts";
import type { DataValue } from "../protocols/grpc/messages/data-values.ts";

const operations = (
  "keys.get keys.set keys.scan keys.list.take bucket.insert bucket.findOne bucket.find events.ack " +
  "events.publish events.changeRun series.write namespaces.create begin commit rollback atomic"
).split(" ");

const saved = (result: unknown) => JSON.stringify({ request: { steps: [{ result }] } });

const aValue: fc.Arbitrary<DataValue> = fc.oneof(
  fc.constantFrom(undefined, true, 1, "k", saved("[null]"), saved("{"), saved(1)),
  fc.uint8Array({ maxLength: 12 }),
  fc.constantFrom(1, {}, "k").map((each) => Expectation.of(each).encoded),
);
const aRequest = fc
  .tuple(fc.constantFrom(...operations), fc.array(aValue, { maxLength: 3 }))
  .map(([operation, args]) => encodeTransactionRequest(requestOf(operation, args)));
const aList = fc.array(fc.oneof({ arbitrary: aRequest, weight: 2 }, aValue), { maxLength: 4 });

test("a list of malformed inner requests gets a clear error, and stores nothing", async (t) => {
  const { address, database } = await serveDatabase(t);
  const calls = RpcClient.to(address);
  const stream = new TransactionStream(calls);
  const marker = encodeTransactionRequest(requestOf("keys.increment", ["n"]));
  let runs = 0;
  let commits = 0;
  const property = fc.asyncProperty(fc.boolean(), aList, async (isAtomic, rest) => {
    if (!isAtomic) await stream.request(requestOf("begin"));
    const token = `token-${runs++}`;
    const request = isAtomic
      ? requestOf("atomic", [token, marker, undefined, ...rest])
      : requestOf("commit", [token, marker, ...rest]);
    const { code, message } = await stream.send(encodeTransactionRequest(request));
    assert.notEqual(code?.text, "INTERNAL", message?.text);
    if (code === undefined) commits++;
    assert.equal(Number((await database.keys.get("n")) ?? 0), commits);
    assert.equal((await database.stats()).transactionsOpen, 0);
  });
  try {
    await fc.assert(property, { numRuns: 300 });
  } finally {
    stream.close();
    calls.close();
  }
});
