/** Maps MongoDB commands to engine operations (engine/operations), and checks their permissions. */
import type { AccessRequest } from "../../engine/auth/access-request.ts";
import { adminAccessRequest } from "../../engine/auth/admin-request.ts";
import { allowReplicaSetCommandsRule } from "../../engine/auth/roles.ts";
import { firstDenial } from "../../engine/operations/authorize.ts";
import type { OperationDefinition, OperationScope } from "../../engine/operations/operation.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type {
  CommandCall,
  CommandDefinition,
  CommandOperationsResolver,
  MongoCommand,
  ScopedOperation,
} from "./command.ts";

/**
 * Returns the command's scope: the collection that its first argument names, or else the whole
 * database.
 */
export function commandTargetScope({ args }: CommandCall): OperationScope {
  const name = args.value(args.name);
  const bucket = typeof name === "string" && name !== "" ? name : undefined;
  return { namespace: args.database, bucket };
}

export function declareCollectionOperation(
  operation: OperationDefinition,
  resolve: CommandOperationsResolver = (call) => [{ ...commandTargetScope(call), operation }],
): CommandOperationsResolver {
  return Object.assign(resolve, { row: operation });
}

export function rowOfCommand({ operations }: CommandDefinition): OperationDefinition | undefined {
  return typeof operations === "string" ? undefined : operations.row;
}

export function declareDatabaseOperation(
  operation: OperationDefinition,
): CommandOperationsResolver {
  return ({ args }) => [{ namespace: args.database, operation }];
}

/**
 * Declares an administrative command that requires the same permissions as the Redis command
 * `command`.
 */
export function declareAdminOperation(command: string): CommandOperationsResolver {
  const operation = { needs: () => [adminAccessRequest(command)], writes: () => false };
  return ({ args }) => [{ namespace: args.database, operation }];
}

/**
 * Returns the operation with `more` merged into its first access request, so that roles can
 * distinguish the command. See engine/auth/roles.ts.
 */
export function extendFirstAccessRequest(
  call: ScopedOperation,
  more: Partial<AccessRequest>,
): ScopedOperation {
  const { operation } = call;
  const needs: OperationDefinition["needs"] = (args, scope) => {
    return operation.needs(args, scope).map((each, at) => (at === 0 ? { ...each, ...more } : each));
  };
  return { ...call, operation: { writes: operation.writes, needs } };
}

export const resolveReplicaSetOperations: CommandOperationsResolver = (call) => {
  return declareAdminOperation("info")(call).map((each) =>
    extendFirstAccessRequest(each, { rules: [allowReplicaSetCommandsRule] }),
  );
};

export function resolveCommandOperations(
  call: CommandCall,
  { operations }: Pick<MongoCommand, "operations">,
): readonly ScopedOperation[] {
  return typeof operations === "string" ? [] : operations(call);
}

export function includesWrite(calls: readonly ScopedOperation[]): boolean {
  return calls.some(({ operation, args = [] }) => operation.writes(args));
}

/** Throws Unauthorized unless the client may run all operations in `calls`. */
export function checkAccess(
  call: CommandCall,
  name: string,
  calls: readonly ScopedOperation[],
): void {
  if (!call.client.account.access.isUnrestricted) checkNeeds(call, name, calls.flatMap(needsOf));
}

export function checkNeeds(
  { client, args }: CommandCall,
  name: string,
  needs: readonly AccessRequest[],
): void {
  const denial = firstDenial(client.account, needs);
  if (denial === undefined) return;
  client.logDenial(denial);
  const text = `not authorized on ${args.database} to execute command ${name}`;
  const details = { reason: denial.reason };
  throw mqlError("Unauthorized", text, { kind: "PERMISSION_DENIED", details });
}

export function needsOf(call: ScopedOperation): readonly AccessRequest[] {
  return call.operation.needs(call.args ?? [], call);
}
