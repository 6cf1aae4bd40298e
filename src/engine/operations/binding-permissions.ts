/**
 * A binding from a topic to a bucket runs as the user who created it, and only while that user may
 * subscribe to the topic and write to the bucket.
 */
import { deniedResourceKind } from "../auth/access-request.ts";
import type { AccessRequest } from "../auth/access-request.ts";
import type { BindingTopicAndBucket } from "../documents/bindings/binding-manager.ts";
import { documentOperations } from "./document-operations.ts";
import { consumerAccessRequests } from "./guarded-events.ts";
import type { Account, UserStore } from "../auth/user-store.ts";
import { fromBinaryString } from "../auth/binary.ts";

export function bindingAccessRequests({
  topic,
  target,
  isUpdate,
}: BindingTopicAndBucket): readonly AccessRequest[] {
  const write = documentOperations[isUpdate ? "updateOne" : "insert"];
  return [...consumerAccessRequests(topic.name, topic.namespace), ...write.needs([], target)];
}

/**
 * Returns the reason background work may not run as `user` (a binary string), or undefined if it
 * may.
 */
export function backgroundWorkDenialReason(
  users: UserStore,
  user: string | undefined,
  requests: readonly AccessRequest[],
): string | undefined {
  if (user === undefined) return undefined;
  const account = users.find(user);
  const shown = fromBinaryString(user);
  if (account === undefined) return `there is no user ${shown}`;
  if (!account.access.state.isOn) return `user ${shown} is off`;
  for (const request of requests) {
    const denial = account.access.denial(request);
    if (denial === undefined) continue;
    const object = Buffer.from(denial.object, "latin1").toString("utf8");
    return `${shown} may not use ${deniedResourceKind(denial, request)} ${object}`;
  }
  return undefined;
}

/**
 * Returns the user that this account's bindings run as. For an administrator without a password it
 * returns undefined, which means the server itself.
 */
export function bindingRunAsUser(account: Account | undefined): string | undefined {
  if (account === undefined) return undefined;
  const { isAdministrator, state } = account.access;
  return isAdministrator && state.noPassword ? undefined : account.name;
}
