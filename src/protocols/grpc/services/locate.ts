/**
 * Serves DataService.Locate, which reports the shards that own given data. Data that the user may
 * not access is reported as nonexistent. The operation "home" returns the user's home namespace.
 */
import type { handleUnaryCall } from "@grpc/grpc-js";
import { invalidArgumentError } from "../../../base/invalid-argument.ts";
import { toBinaryString } from "../../../engine/auth/binary.ts";
import type { Account } from "../../../engine/auth/user-store.ts";
import {
  SHARD_LOOKUP_TARGETS_MAX,
  shardLookupTargetKinds,
} from "../../../engine/parts/shard-locations.ts";
import type { ShardLookupTarget } from "../../../engine/parts/shard-locations.ts";
import { DataCallArgumentReader } from "../messages/data-call-argument-reader.ts";
import { decodeDataValue, encodeDataValue } from "../messages/data-values.ts";
import type { DataValue } from "../messages/data-values.ts";
import type { DataRequest, DataValueMessage } from "../messages/messages.ts";
import { namespaceOfRequest } from "./data-operations.ts";
import type { GrpcEngine } from "./grpc-engine.ts";
import { authenticateCaller } from "./namespace-handlers.ts";
import { unaryHandler } from "./unary.ts";
import { homeNamespace } from "../../../engine/auth/namespace-access.ts";

export function locateShardHandler(
  engine: GrpcEngine,
): handleUnaryCall<DataRequest, DataValueMessage> {
  return (call, callback) => {
    const serve = unaryHandler(async ({ operation, arguments: args }: DataRequest) => {
      const account = authenticateCaller(engine, call);
      if (operation === "home") return encodeDataValue(homeNamespace(account?.access));
      if (args.length > SHARD_LOOKUP_TARGETS_MAX) {
        throw invalidArgumentError(
          "Number of Locate arguments",
          args.length,
          `at most ${SHARD_LOOKUP_TARGETS_MAX}`,
        );
      }
      const wanted = args.map((each) => allowed(each, account));
      // Disable direct routing, because its extra connections would count against connection
      // limits.
      if (engine.limits?.limitsConnections === true) return encodeDataValue(undefined);
      return encodeDataValue(engine.shards?.locator?.locate(wanted) as DataValue);
    });
    serve(call, callback);
  };
}

function allowed(
  { list }: DataValueMessage,
  account: Account | undefined,
): ShardLookupTarget | undefined {
  const given = new DataCallArgumentReader(
    "Locate",
    list?.values.map((each) => decodeDataValue(each)) ?? [],
  );
  const kind = given.word(0, shardLookupTargetKinds);
  const name = given.text(2);
  const namespace = namespaceOfRequest({ namespace: given.text(1) }, account);
  const access = account?.access;
  if (access?.isUnrestricted === false) {
    const use = { key: toBinaryString(name), reads: false, writes: false };
    const hasName = kind === "topic" || kind === "bucket";
    const mayUse =
      access.mayUseNamespace(toBinaryString(namespace)) && (!hasName || access.mayUse(use));
    if (!mayUse) return undefined;
  }
  return [kind, namespace, name];
}
