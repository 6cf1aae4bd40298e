/**
 * The sender of a request on time series: a user, or the holder of an API key. Rights are looked up
 * for each request, so a change takes effect at once, also for open streams.
 */
import { getOrCreate } from "../../../base/maps.ts";
import type { SeriesDatabase } from "../../../models/series/catalog/catalog.ts";
import type { MeasurementPattern, ShownKey } from "./series-keys.ts";
import type { Account } from "../../auth/users.ts";

export interface SeriesPrincipal {
  /** No other user or key has it. */
  readonly id: string;
  /** As messages name it. */
  readonly label: string;
  /** As the text of 1.x about writing names it. */
  readonly writerLabel: string;
  readonly isAdmin: boolean;
  /** Absent: the holder of an API key, who reads or writes points and changes nothing. */
  readonly account?: Account;
  /** Absent: a user. */
  readonly key?: ShownKey;
  may(privilege: "READ" | "WRITE", database: SeriesDatabase): boolean;
  /** undefined: all measurements of the database. */
  readonly pattern: MeasurementPattern | undefined;
}

/** A principal holds no permissions: it reads them from the account at each check. */
const principals = new WeakMap<Account, SeriesPrincipal>();

export function userPrincipal(account: Account): SeriesPrincipal {
  return getOrCreate(principals, account, () => newPrincipal(account));
}

function newPrincipal(account: Account): SeriesPrincipal {
  const name = Buffer.from(account.name, "latin1").toString("utf8");
  const rights = () => account.access.state.series;
  return {
    id: `user ${account.name}`,
    label: name,
    writerLabel: `${JSON.stringify(name)} user`,
    account,
    get isAdmin() {
      return account.access.isAdministrator || rights()?.isAdmin === true;
    },
    may(privilege, { id }) {
      const granted = rights()?.databases[id];
      return this.isAdmin || granted === privilege || granted === "ALL PRIVILEGES";
    },
    pattern: undefined,
  };
}

export function keyPrincipal(key: ShownKey): SeriesPrincipal {
  return {
    id: `key ${key.databaseId} ${key.name}`,
    label: `api key ${key.name}`,
    writerLabel: `api key ${JSON.stringify(key.name)}`,
    isAdmin: false,
    key,
    may: (privilege, { id }) => {
      return key.access === privilege && key.databaseId === id && key.isValid();
    },
    pattern: key.pattern,
  };
}
