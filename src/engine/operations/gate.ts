/** Checks the permissions of an operation, for every protocol. */
import type { AccessRequest, Denial } from "../auth/access-request.ts";
import { requireAccess } from "../auth/request-auth.ts";
import type { Account } from "../auth/users.ts";
import type { Arguments, Operation, Place } from "./operation.ts";

/** Who calls an operation, and where. */
export interface Caller extends Place {
  /** Undefined: the server has no users. */
  readonly account: Account | undefined;
}

/** Throws PERMISSION_DENIED unless the caller may run the operation with these arguments. */
export function gate(caller: Caller, operation: Operation, args: Arguments = []): void {
  const { account } = caller;
  if (account === undefined || account.access.isUnrestricted) return;
  for (const request of operation.needs(args, caller)) requireAccess(account, request);
}

/** For protocols with error messages of their own. Undefined: all requests are allowed. */
export function firstDenial(
  { access }: Account,
  requests: readonly AccessRequest[],
): Denial | undefined {
  for (const request of requests) {
    const denial = access.denial(request);
    if (denial !== undefined) return denial;
  }
  return undefined;
}
