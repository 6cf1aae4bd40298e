/** Determines whether a request writes. Queries and pipelines have to be parsed for that. */
import { asBuffer } from "../../../base/as-buffer.ts";
import {
  isDocumentWriteCall,
  documentOperations,
} from "../../../engine/operations/document-operations.ts";
import { readUnvalidatedField } from "../../../engine/operations/operation.ts";
import { isWritingQuery } from "../../../engine/operations/series-operations.ts";
import { decodeDataRequest } from "../messages/large-requests.ts";
import type { DataRequest } from "../messages/messages.ts";
import { operationOfRpc } from "../messages/rpc-operations.ts";
import { queryFromMessage } from "../messages/series-messages.ts";
import type { QuerySeriesRequest } from "../messages/series-types.ts";
import { validateBsonArguments } from "./bucket-operations.ts";

export function isWriteRequest(rpc: string, request: unknown): boolean {
  const isAtomic = rpc === "Transact" && readUnvalidatedField(request, "operation") === "atomic";
  return isAtomic ? hasWritingCall(request as DataRequest) : isWritingCall(rpc, request);
}

/** The arguments of `atomic` are a token, and then a request and an expectation for each call. */
function hasWritingCall({ arguments: args }: DataRequest): boolean {
  try {
    return args.some(({ bytes }, position) => {
      if (position % 2 === 0 || bytes === undefined) return false;
      return isWritingCall("Transact", decodeDataRequest(asBuffer(bytes)));
    });
  } catch {
    // A malformed call fails the whole transaction.
    return false;
  }
}

function isWritingCall(rpc: string, request: unknown): boolean {
  const operation = operationOfRpc(rpc, request);
  try {
    if (rpc === "QuerySeries") {
      const { text, params } = queryFromMessage(request as QuerySeriesRequest);
      return isWritingQuery(text, params);
    }
    if (operation !== documentOperations.aggregate) return operation.writes([]);
    const args = validateBsonArguments((request as DataRequest).arguments[1]?.bytes ?? "");
    return isDocumentWriteCall({ operation: "aggregate", args });
  } catch {
    // Treat a malformed request as a read. The rpc's handler reports the error later.
    return false;
  }
}
