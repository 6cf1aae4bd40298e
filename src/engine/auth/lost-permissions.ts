/**
 * Detects whether a change to a user's rules revokes permissions that open subscriptions or
 * transactions depend on.
 */
import type { AccessRequest } from "./access-request.ts";
import { UserPermissions, ruleSetsOf } from "./access.ts";
import { isSameRole } from "./roles.ts";
import type { AclRules } from "./rule-set.ts";
import type { UserChange } from "./user-store.ts";

/** Returns true if any of the requests was allowed before the change and is denied now. */
export function hasLostPermission(
  { account, before }: UserChange,
  requests: readonly AccessRequest[],
): boolean {
  const old = new UserPermissions(before);
  return requests.some((request) => {
    return old.denial(request) === undefined && account.access.denial(request) !== undefined;
  });
}

/**
 * Returns true if the change certainly revoked nothing. Command rules are compared as text, so the
 * result can be false even though no permission was lost.
 */
export function keepsAllPermissions({ account: { access }, before }: UserChange): boolean {
  if (access.isUnrestricted) return true;
  const sets = ruleSetsOf(access.state);
  const { roles = [] } = access.state;
  return (
    (before.roles ?? []).every((old) => roles.some((role) => isSameRole(role, old))) &&
    before.namespaces.every((pattern) => access.state.namespaces.includes(pattern)) &&
    ruleSetsOf(before).every((old) => sets.some((rules) => includes(rules, old)))
  );
}

function includes({ commands, keys, channels }: AclRules, before: AclRules): boolean {
  const added = commands.slice(before.commands.length);
  return (
    before.commands.every((rule, at) => commands[at] === rule) &&
    added.every((rule) => rule.startsWith("+")) &&
    before.keys.every(({ pattern, read, write }) => {
      return keys.some((each) => {
        return each.pattern === pattern && (each.read || !read) && (each.write || !write);
      });
    }) &&
    before.channels.every((pattern) => channels.includes(pattern))
  );
}
