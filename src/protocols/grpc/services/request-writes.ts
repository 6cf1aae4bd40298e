/** Determines whether a request writes. Queries and pipelines have to be parsed for that. */
import {
  isDocumentWriteCall,
  documentOperations,
} from "../../../engine/operations/document-operations.ts";
import { isWritingQuery } from "../../../engine/operations/series-operations.ts";
import type { DataRequest } from "../messages/messages.ts";
import { operationOfRpc } from "../messages/rpc-operations.ts";
import { queryFromMessage } from "../messages/series-messages.ts";
import type { QuerySeriesRequest } from "../messages/series-types.ts";
import { validateBsonArguments } from "./bucket-operations.ts";

export function isWriteRequest(rpc: string, request: unknown): boolean {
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
