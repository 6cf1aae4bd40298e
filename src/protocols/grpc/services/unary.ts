/** Adapts async functions to the callback interface of unary gRPC handlers. */
import type { handleUnaryCall } from "@grpc/grpc-js";
import { rethrowUnlessRequestError, toGrpcStatus } from "../messages/grpc-status.ts";
import type { CompactResponse } from "../messages/messages.ts";

/** The common fields of responses that report success or failure in the message. */
export type SuccessOrErrorFields = Pick<CompactResponse, "success" | "error" | "error_code">;

/** Creates a handler from an async function. An error that it throws becomes the call's status. */
export function unaryHandler<Request, Response>(
  serve: (request: Request) => Promise<Response>,
): handleUnaryCall<Request, Response> {
  return (call, callback) => {
    serve(call.request).then(
      (response) => callback(null, response),
      (thrown: unknown) => callback(toGrpcStatus(thrown)),
    );
  };
}

/**
 * Creates a handler like unaryHandler(), except that an invalid request gets a response with
 * success = false.
 */
export function unaryHandlerWithSuccessFlag<Request, Response extends object>(
  serve: (request: Request) => Promise<Response>,
): handleUnaryCall<Request, SuccessOrErrorFields & Partial<Response>> {
  return unaryHandler(async (request: Request) => {
    try {
      return { success: true, error: "", error_code: "", ...(await serve(request)) };
    } catch (thrown) {
      const error = rethrowUnlessRequestError(thrown);
      return {
        success: false,
        error: error.message,
        error_code: error.code,
      } as SuccessOrErrorFields & Partial<Response>;
    }
  });
}
