/**
 * Lists the limits that a sender may see. Administrators see all; others see those that apply to
 * them.
 */
import { globPrefix } from "../../base/glob.ts";
import { adminAccessRequest } from "../auth/admin-request.ts";
import { toBinaryString } from "../auth/binary.ts";
import type { SeriesAccessControl } from "./series-access.ts";
import type { SeriesPrincipal } from "../series/access/series-principal.ts";
import type { Account } from "../auth/user-store.ts";
import type { LimitSubjectName } from "../limits/limit-names.ts";
import type { LimitReport, LimitEnforcer } from "../limits/limits.ts";

export function limitsVisibleToPrincipal(
  sender: SeriesPrincipal,
  {
    limits,
    access,
  }: { readonly limits: LimitEnforcer; readonly access: Pick<SeriesAccessControl, "sees"> },
): Promise<readonly LimitReport[]> {
  const { account, key } = sender;
  if (
    account !== undefined &&
    account.access.denial(adminAccessRequest("config|get")) === undefined
  ) {
    return limits.listInSlices();
  }
  return limits.listInSlices(({ kind, name }: LimitSubjectName) => {
    if (kind === "databases") return access.sees(sender, name);
    if (kind === "keys") return key !== undefined && limits.nameOfKey(key) === name;
    if (account === undefined) return false;
    return kind === "users"
      ? account.name === toBinaryString(name)
      : mayUseNamespaceTree(account, toBinaryString(name));
  });
}

/** Returns true if the account may use the namespace or one of its descendants. */
function mayUseNamespaceTree({ access }: Account, namespace: string): boolean {
  const isBelow = (rule: string): boolean => globPrefix(rule).startsWith(`${namespace}.`);
  return access.mayUseNamespace(namespace) || access.state.namespaces.some(isBelow);
}
