/** Maps MongoDB commands to engine operations (engine/operations), and checks their permissions. */
import type { AccessRequest } from "../../engine/auth/access-request.ts";
import { adminAccessRequest } from "../../engine/auth/admin-request.ts";
import { allowReplicaSetCommandsRule } from "../../engine/auth/roles.ts";
import { firstDenial } from "../../engine/operations/authorize.ts";
import type { OperationDefinition, OperationScope } from "../../engine/operations/operation.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { CommandCall, OperationsOfCall, MongoCommand, OperationCall } from "./command.ts";

/**
 * Returns the command's scope: the collection that its first argument names, or else the whole
 * database.
 */
export function commandScope({ args }: CommandCall): OperationScope {
  const name = args.value(args.name);
  const bucket = typeof name === "string" && name !== "" ? name : undefined;
  return { namespace: args.database, bucket };
}

export function collectionOperation(operation: OperationDefinition): OperationsOfCall {
  return (call) => [{ ...commandScope(call), operation }];
}

export function databaseOperation(operation: OperationDefinition): OperationsOfCall {
  return ({ args }) => [{ namespace: args.database, operation }];
}

/**
 * Declares an administrative command that requires the same permissions as the Redis command
 * `command`.
 */
export function serverOperation(command: string): OperationsOfCall {
  const operation = { needs: () => [adminAccessRequest(command)], writes: () => false };
  return ({ args }) => [{ namespace: args.database, operation }];
}

/**
 * Returns the operation with `more` merged into its first access request, so that roles can
 * distinguish the command. See engine/auth/roles.ts.
 */
export function withAccessDetails(
  call: OperationCall,
  more: Partial<AccessRequest>,
): OperationCall {
  const { operation } = call;
  const needs: OperationDefinition["needs"] = (args, place) => {
    return operation.needs(args, place).map((each, at) => (at === 0 ? { ...each, ...more } : each));
  };
  return { ...call, operation: { writes: operation.writes, needs } };
}

export const replicaSetOperation: OperationsOfCall = (call) => {
  return serverOperation("info")(call).map((each) =>
    withAccessDetails(each, { rules: [allowReplicaSetCommandsRule] }),
  );
};

export function operationsOf(
  call: CommandCall,
  { operations }: MongoCommand,
): readonly OperationCall[] {
  return typeof operations === "string" ? [] : operations(call);
}

export function includesWrite(calls: readonly OperationCall[]): boolean {
  return calls.some(({ operation, args = [] }) => operation.writes(args));
}

/** Throws Unauthorized unless the client may run all operations in `calls`. */
export function checkAccess(
  call: CommandCall,
  name: string,
  calls: readonly OperationCall[],
): void {
  const { client, args } = call;
  const { account } = client;
  if (account.access.isUnrestricted) return;
  const denial = firstDenial(account, calls.flatMap(needsOf));
  if (denial === undefined) return;
  client.logDenial(denial);
  const text = `not authorized on ${args.database} to execute command ${name}`;
  const details = { reason: denial.reason };
  throw mqlError("Unauthorized", text, { kind: "PERMISSION_DENIED", details });
}

function needsOf(call: OperationCall): readonly AccessRequest[] {
  return call.operation.needs(call.args ?? [], call);
}
