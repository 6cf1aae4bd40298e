/** Gives routes the store of the job library, in the namespace of their request. */
import type { AccessRequest } from "../../../engine/auth/access-request.ts";
import { CronosError } from "../../../base/errors.ts";
import { requireAccess } from "../../../engine/auth/request-auth.ts";
import { globalNamespace } from "../../../engine/common/session-namespace.ts";
import type { OperationCaller } from "../../../engine/operations/authorize.ts";
import type { JobStore } from "../../../jobs/job-store.ts";
import { nextSlice } from "../../../ports/scheduler.ts";
import type { HttpBackend } from "../route.ts";
import { createPermissionCheckedStore } from "./guarded-store.ts";
import { workflowAccessRequests } from "./workflow-access-requests.ts";
import type { WorkflowAction } from "./workflow-access-requests.ts";

/** Throws PERMISSION_DENIED unless the caller may perform the action on the workflow's topic. */
export function authorizeWorkflow(
  backend: HttpBackend,
  action: WorkflowAction,
  topic: string,
): void {
  requireAll(backend, workflowAccessRequests(action, topic, callerOf(backend).namespace));
}

export function requireAll({ caller }: HttpBackend, requests: readonly AccessRequest[]): void {
  if (caller?.account === undefined) return;
  for (const request of requests) requireAccess(caller.account, request);
}

export function callerOf({ caller }: HttpBackend): OperationCaller {
  return { account: caller?.account, namespace: caller?.namespace ?? globalNamespace.name };
}

/** Returns a store that checks the caller's permissions at each call. */
export function checkedStore(backend: HttpBackend): JobStore {
  return storeOf(backend, callerOf(backend));
}

/** Returns a store with all permissions, for work that the route has already authorized. */
export function uncheckedStore(backend: HttpBackend): JobStore {
  return storeOf(backend, { ...callerOf(backend), account: undefined });
}

function storeOf({ library, clock }: HttpBackend, caller: OperationCaller): JobStore {
  if (library === undefined) throw new CronosError("NOT_FOUND", "This server has no workflows");
  return { ...createPermissionCheckedStore(library, caller), nextSlice: () => nextSlice(clock) };
}
