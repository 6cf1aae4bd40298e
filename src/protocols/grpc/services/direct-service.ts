/** Builds the direct paths of a service, on which connect() calls the shard that owns the data. */
import type { EventEmitter } from "node:events";
import type { ServiceDefinition, UntypedServiceImplementation } from "@grpc/grpc-js";
import { must } from "../../../base/assert.ts";
import { invalidArgumentError } from "../../../base/invalid-argument.ts";
import { directPathOf, hasDirectPath } from "../messages/direct-calls.ts";
import { toGrpcStatus } from "../messages/grpc-status.ts";
import type { DataRequest } from "../messages/messages.ts";
import { operationOfRpc } from "../messages/rpc-operations.ts";
import type { GrpcEngine } from "./grpc-engine.ts";

export type ServedService = readonly [ServiceDefinition, UntypedServiceImplementation];

type Call = EventEmitter & { readonly request?: DataRequest };

export function createDirectService(
  engine: GrpcEngine,
  [service, handlers]: ServedService,
): ServedService {
  const handlerOf = (rpc: string) => (call: Call, callback?: (failure: object) => void) => {
    try {
      engine.shards?.locator?.checkCurrent();
      if (rpc === "Call" && operationOfRpc(rpc, call.request).owner === undefined) {
        const name = call.request?.operation;
        throw invalidArgumentError("Operation", name, "one that any shard can run");
      }
    } catch (error) {
      if (callback === undefined) call.emit("error", toGrpcStatus(error));
      else callback(toGrpcStatus(error));
      return;
    }
    Reflect.apply(must(handlers[rpc]), undefined, [call, callback]);
  };
  const rpcs = Object.entries(service).filter(([rpc]) => hasDirectPath(rpc));
  return [
    Object.fromEntries(
      rpcs.map(([rpc, each]) => [rpc, { ...each, path: directPathOf(each.path) }]),
    ),
    Object.fromEntries(rpcs.map(([rpc]) => [rpc, handlerOf(rpc)])),
  ];
}
