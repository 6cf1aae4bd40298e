/**
 * Rejects requests with too many values before they are decoded: 60 MB of tiny values would block
 * the event loop for seconds. A decoder cannot send a status, so it returns a placeholder request,
 * for which an interceptor ends the call.
 */
import { ServerInterceptingCall, ServerListenerBuilder } from "@grpc/grpc-js";
import type { ServerInterceptor, ServiceDefinition } from "@grpc/grpc-js";
import { CronosError } from "../../../base/errors.ts";
import { ProtobufFieldReader } from "../../../models/events/messages/field-reader.ts";
import { toGrpcStatus } from "./grpc-status.ts";

/** The maximum number of top-level fields in a request. It exceeds the limit of every list. */
const FIELDS_MAX = 200_000;

const tooMany = Object.freeze({});

/** Wraps a service's decoders so that they count a request's fields before decoding it. */
export function withRequestFieldCountLimit(service: ServiceDefinition): ServiceDefinition {
  const limited: Record<string, ServiceDefinition[string]> = {};
  for (const [name, method] of Object.entries(service)) {
    const decode = method.requestDeserialize;
    const requestDeserialize = (bytes: Buffer): object => {
      return bytes.length > FIELDS_MAX && hasTooMany(bytes) ? tooMany : decode(bytes);
    };
    limited[name] = { ...method, requestDeserialize };
  }
  return limited;
}

/** Ends calls whose request has too many values. */
export const fieldCountLimitInterceptor: ServerInterceptor = (_method, call) => {
  return new ServerInterceptingCall(call, {
    start: (next) => {
      const listener = new ServerListenerBuilder();
      listener.withOnReceiveMessage((message: unknown, pass) => {
        if (message !== tooMany) pass(message);
        else {
          const text = `Request must have at most ${FIELDS_MAX} values`;
          call.sendStatus(toGrpcStatus(new CronosError("TOO_LARGE", text)));
        }
      });
      next(listener.build());
    },
  });
};

function hasTooMany(bytes: Buffer): boolean {
  const reader = new ProtobufFieldReader().over(bytes, 0, bytes.length);
  try {
    for (let fields = 0; reader.next(); fields++) if (fields >= FIELDS_MAX) return true;
  } catch {
    // Ignore a malformed request here: the protobuf decoder reports it later.
  }
  return false;
}
