/** Observes the requests that this process sends with DataService.Transact. */
import type { TestContext } from "node:test";
import { TransactionStream } from "../../src/client/transaction-stream.ts";
import { decodeDataRequest } from "../../src/protocols/grpc/messages/large-requests.ts";

/** Returns a list that gets one entry per round trip, such as "begin keys.get". */
export function recordTransactRequests(t: TestContext): string[] {
  const roundTrips: string[] = [];
  const { send } = TransactionStream.prototype;
  let unanswered = 0;
  t.mock.method(
    TransactionStream.prototype,
    "send",
    function (this: TransactionStream, bytes: Buffer) {
      const { operation } = decodeDataRequest(bytes);
      roundTrips.push(unanswered++ === 0 ? operation : `${roundTrips.pop()} ${operation}`);
      return send.call(this, bytes).finally(() => unanswered--);
    },
  );
  return roundTrips;
}
