/**
 * A principal is the sender of a time-series request: a user, or the holder of an API key.
 * Permissions are looked up at each check, so changes take effect immediately, also for open
 * streams.
 */
import { getOrCreate } from "../../../base/maps.ts";
import type { SeriesDatabase } from "../../../models/series/catalog/catalog.ts";
import type { MeasurementPattern, VerifiedApiKey } from "./series-keys.ts";
import type { Account } from "../../auth/user-store.ts";

export interface SeriesPrincipal {
  /** An identifier that is unique among all users and API keys. */
  readonly id: string;
  /** The principal's name in messages. */
  readonly label: string;
  /** The principal's name in InfluxDB 1.x's error for an unauthorized write. */
  readonly writerLabel: string;
  readonly isAdmin: boolean;
  /** The user's account. It is absent for an API key, which can only read or write points. */
  readonly account?: Account;
  /** The API key. It is absent for a user. */
  readonly key?: VerifiedApiKey;
  may(privilege: "READ" | "WRITE", database: SeriesDatabase): boolean;
  /** The measurements that the principal may access, or undefined for all measurements. */
  readonly pattern: MeasurementPattern | undefined;
}

/**
 * Caches one principal per account. It never goes stale, because it reads the account's permissions
 * at each check.
 */
const principals = new WeakMap<Account, SeriesPrincipal>();

export function principalForAccount(account: Account): SeriesPrincipal {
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

export function principalForApiKey(key: VerifiedApiKey): SeriesPrincipal {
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
