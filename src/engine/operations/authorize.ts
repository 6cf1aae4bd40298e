/** Checks the permissions of an operation, for every protocol. */
import type { AccessRequest, AccessDenial } from "../auth/access-request.ts";
import { requireAccess } from "../auth/request-auth.ts";
import type { Account } from "../auth/user-store.ts";
import type { OperationArguments, OperationDefinition, OperationScope } from "./operation.ts";

/** The user who calls an operation, and the scope in which it runs. */
export interface OperationCaller extends OperationScope {
  /** The user's account, or undefined if the server has no users. */
  readonly account: Account | undefined;
}

/** Throws PERMISSION_DENIED unless the caller may run the operation with these arguments. */
export function authorizeOperation(
  caller: OperationCaller,
  operation: OperationDefinition,
  args: OperationArguments = [],
): void {
  const { account } = caller;
  if (account === undefined || account.access.isUnrestricted) return;
  for (const request of operation.needs(args, caller)) requireAccess(account, request);
}

/**
 * Returns the first denial, if any, without throwing. It serves protocols with their own error
 * format.
 */
export function firstDenial(
  { access }: Account,
  requests: readonly AccessRequest[],
): AccessDenial | undefined {
  for (const request of requests) {
    const denial = access.denial(request);
    if (denial !== undefined) return denial;
  }
  return undefined;
}
