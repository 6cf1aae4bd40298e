/** Implements db.compact() over gRPC. */
import { runCompaction } from "../engine/common/compaction.ts";
import type {
  CompactionResult,
  CompactionStatus,
  CompactOptions,
} from "../engine/common/compaction.ts";
import type { CompactStoreStatusMessage } from "../protocols/grpc/messages/messages.ts";
import type { RpcClient } from "./rpc-client.ts";

export function compactRemotely(
  calls: RpcClient,
  options?: CompactOptions,
): Promise<CompactionResult> {
  return runCompaction(async (request) => {
    const status = await calls.call<CompactStoreStatusMessage>(
      "PartitionService",
      "CompactStore",
      request,
    );
    return {
      state: status.state as CompactionStatus["state"],
      rowsCopied: status.rows_copied,
      rows: status.rows,
      bytesBefore: status.bytes_before,
      bytesAfter: status.bytes_after,
      bytesFreeable: status.bytes_freeable,
      ...(status.error !== "" && { error: status.error, errorCode: status.error_code }),
    };
  }, options);
}
