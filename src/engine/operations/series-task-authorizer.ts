/**
 * Background work on time series (continuous queries, subscriptions, bindings) runs as the user who
 * created it, and only while that user has the necessary permissions.
 */
import type { SeriesDatabase } from "../../models/series/catalog/catalog.ts";
import { globalNamespace } from "../common/session-namespace.ts";
import { fromBinaryString } from "../auth/binary.ts";
import type {
  SeriesTaskRequiredAccess,
  SeriesTaskPermissions,
} from "../series/results/task-owners.ts";
import { consumerAccessRequests } from "./guarded-events.ts";
import { principalForAccount } from "../series/access/series-principal.ts";
import type { Account, UserStore } from "../auth/user-store.ts";
import type { AccessRequest } from "../auth/access-request.ts";
import { eventOperations } from "./event-operations.ts";

export class SeriesTaskAuthorizer implements SeriesTaskPermissions {
  readonly #users: UserStore;
  readonly #catalog: { database(name: string): SeriesDatabase | undefined };

  constructor(users: UserStore, catalog: { database(name: string): SeriesDatabase | undefined }) {
    this.#users = users;
    this.#catalog = catalog;
  }

  refusal(
    user: string,
    { privileges, topic, publishesTo = "" }: SeriesTaskRequiredAccess,
  ): string | undefined {
    const account = this.#users.find(user);
    const shown = fromBinaryString(user);
    if (account === undefined) return `there is no user ${shown}`;
    if (!account.access.state.isOn) return `user ${shown} is off`;
    const principal = principalForAccount(account);
    for (const needed of privileges) {
      if (needed === "admin" && !principal.isAdmin) return `${shown} is no administrator`;
      if (needed === "admin") continue;
      // Skip a database that has been dropped, since that is not a permission error.
      const database = this.#catalog.database(needed.database);
      if (database === undefined || principal.may(needed.privilege, database)) continue;
      return `${shown} has no ${needed.privilege} on ${needed.database}`;
    }
    if (publishesTo !== "" && !mayPublishToTopic(this.#users, account, publishesTo))
      return `${shown} may not publish to topic ${publishesTo}`;
    if (topic === undefined || mayConsumeTopic(this.#users, account, topic)) return undefined;
    return `${shown} may not subscribe to topic ${topic}`;
  }

  onChange(listener: () => void): () => void {
    return this.#users.onChanges(listener);
  }
}

export function mayConsumeTopic(
  users: Pick<UserStore, "default">,
  account: Account,
  topic: string,
): boolean {
  return isAllowed(users, account, consumerAccessRequests(topic, globalNamespace.name));
}

export function mayPublishToTopic(
  users: Pick<UserStore, "default">,
  account: Account,
  topic: string,
): boolean {
  const requests = eventOperations.publish.needs([{ topic }], { namespace: globalNamespace.name });
  return isAllowed(users, account, requests);
}

/** Every user also has the permissions of anonymous clients. */
function isAllowed(
  users: Pick<UserStore, "default">,
  account: Account,
  requests: readonly AccessRequest[],
): boolean {
  const { isOn, noPassword } = users.default.access.state;
  const accounts = isOn && noPassword ? [account, users.default] : [account];
  return accounts.some(({ access }) => {
    return requests.every((request) => access.denial(request) === undefined);
  });
}
