/**
 * Bindings of topics to buckets run in the name of the user who made them, for as long as that user
 * may do the same: subscribe to the topic, and write to the bucket.
 */
import { deniedKind } from "../auth/access-request.ts";
import type { AccessRequest } from "../auth/access-request.ts";
import type { BoundPlaces } from "../documents/bindings/document-bindings.ts";
import { documentOperations } from "./document-operations.ts";
import { consumerRequests } from "./guarded-events.ts";
import type { Account, Users } from "../auth/users.ts";
import { shownName } from "../auth/binary.ts";

export function bindingRequests({
  topic,
  target,
  isUpdate,
}: BoundPlaces): readonly AccessRequest[] {
  const write = documentOperations[isUpdate ? "updateOne" : "insert"];
  return [...consumerRequests(topic.name, topic.namespace), ...write.needs([], target)];
}

/** Why work with these needs may not run as a user, whose name is binary; undefined: it may. */
export function workRefusal(
  users: Users,
  user: string | undefined,
  requests: readonly AccessRequest[],
): string | undefined {
  if (user === undefined) return undefined;
  const account = users.find(user);
  const shown = shownName(user);
  if (account === undefined) return `there is no user ${shown}`;
  if (!account.access.state.isOn) return `user ${shown} is off`;
  for (const request of requests) {
    const denial = account.access.denial(request);
    if (denial === undefined) continue;
    const object = Buffer.from(denial.object, "latin1").toString("utf8");
    return `${shown} may not use ${deniedKind(denial, request)} ${object}`;
  }
  return undefined;
}

/**
 * In whose name a binding runs that this account makes. Undefined: that of the server, as long as
 * everybody may do everything.
 */
export function bindingUser(account: Account | undefined): string | undefined {
  if (account === undefined) return undefined;
  const { isAdministrator, state } = account.access;
  return isAdministrator && state.noPassword ? undefined : account.name;
}
