/** Implements series.write(database, lines, { policy, precision }) inside a Transact call. */
import { must } from "../../../base/assert.ts";
import { isCronosError } from "../../../base/errors.ts";
import { bytesOf } from "../../../engine/keys/zmap-scope.ts";
import type { LibrarySession } from "../../../engine/library/library-session.ts";
import type { DataCallArgumentReader } from "../messages/data-call-argument-reader.ts";
import type { GrpcEngine } from "./grpc-engine.ts";
import { authenticateSeriesCall } from "./series-handlers.ts";
import type { SeriesCall } from "./series-handlers.ts";

interface SeriesStep {
  readonly call: SeriesCall;
  readonly conversation: LibrarySession;
  readonly args: DataCallArgumentReader;
}

/** Adds points to the transaction, with the same permission checks and limits as WriteSeries. */
export async function writePointsInTransaction(
  engine: GrpcEngine,
  { call, conversation, args }: SeriesStep,
): Promise<void> {
  const database = args.text(0);
  const lines = bytesOf(args.bytes(1));
  const options = args.options(2, { policy: "text", precision: "text" });
  const access = must(engine.seriesAccess);
  const caller = await authenticateSeriesCall(access, call);
  const write = { database, lines, client: call.getPeer() };
  access.authorizeWrite(caller, write);
  const { transaction } = conversation;
  if (caller !== "nobody") {
    const sender = { account: caller.account, key: caller.key, batch: transaction };
    try {
      engine.limits?.admitPoints(sender, database, lines);
    } catch (error) {
      // As with other limits, exceeding this limit aborts the whole transaction.
      if (isCronosError(error)) transaction?.end(error);
      throw error;
    }
  }
  conversation.writeSeries({ ...options, database, lines });
  // Check the permission again at commit, because InfluxQL's REVOKE, unlike an ACL change, does not
  // abort open transactions.
  transaction?.checkAtCommit(() => access.authorizeWrite(caller, write));
}
