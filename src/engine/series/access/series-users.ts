/**
 * Implements InfluxQL's user statements. InfluxQL users are the ACL users (user-store.ts) whose
 * state has a `series` section.
 *
 *   CREATE USER   creates an enabled user with a password and no ACL rules
 *   GRANT         adds the section to any user, including users from ACL SETUSER
 *   DROP USER     deletes a user that has no other permissions
 *
 * If a user has rules from ACL SETUSER, DROP USER and SET PASSWORD fail with an error that names
 * the ACL command to use.
 *
 * Grants are stored by database id, so they survive a rename and do not apply to a new database of
 * the same name. Error messages match InfluxDB 1.x. All operations resolve when they are durable.
 */
import { seriesError } from "../../../models/series/catalog/series-error.ts";
import type { Catalog } from "../../../models/series/catalog/catalog.ts";
import type { StoredUserState, SeriesPrivilege, SeriesPermissions } from "../../auth/access.ts";
import { initialUserState, ruleSetsOf } from "../../auth/access.ts";
import { toBinaryString, fromBinaryString } from "../../auth/binary.ts";
import { toSuppliedPassword } from "../../auth/rules.ts";
import type { SuppliedPassword } from "../../auth/rules.ts";
import { defaultUserName } from "../../auth/user-store.ts";
import type { UserStore } from "../../auth/user-store.ts";

const noPermissions: SeriesPermissions = Object.freeze({ isAdmin: false, databases: {} });

export interface DatabaseGrant {
  readonly user: string;
  readonly database: string;
  readonly privilege: SeriesPrivilege;
}

export class SeriesUserManager {
  readonly #users: UserStore;
  readonly #catalog: Pick<Catalog, "requireDatabase" | "databases">;

  constructor(users: UserStore, catalog: Pick<Catalog, "requireDatabase" | "databases">) {
    this.#users = users;
    this.#catalog = catalog;
  }

  /** Lists the users that have a `series` section, ordered by name. */
  list(): readonly { readonly name: string; readonly isAdmin: boolean }[] {
    return this.#users.all.flatMap(({ name, access }) => {
      const { series } = access.state;
      return series === undefined
        ? []
        : [{ name: fromBinaryString(name), isAdmin: series.isAdmin }];
    });
  }

  /** Lists a user's grants, ordered by database. Throws if the user does not exist. */
  grants(user: string): readonly (readonly [database: string, privilege: string])[] {
    const state = this.#users.find(toBinaryString(user))?.access.state;
    if (state === undefined) throw userNotFound();
    const { databases } = state.series ?? noPermissions;
    return this.#catalog.databases
      .flatMap(({ id, name }) => {
        const privilege = databases[id];
        return privilege === undefined ? [] : [[name, privilege] as const];
      })
      .toSorted(([a], [b]) => (a < b ? -1 : 1));
  }

  /**
   * Creates a user. Throws "user already exists" only if the existing user has a different password
   * or admin flag.
   */
  create(user: {
    readonly name: string;
    readonly password: string;
    readonly isAdmin: boolean;
  }): Promise<void> {
    const { name, password, isAdmin } = user;
    const given = toSuppliedPassword(toBinaryString(password));
    const hash = given.sha256;
    const change = (before: StoredUserState | undefined): StoredUserState => {
      if (name === "") throw seriesError("INVALID_ARGUMENT", "username required");
      if (before === undefined) {
        return {
          ...initialUserState,
          isOn: true,
          passwords: [hash],
          series: { ...noPermissions, isAdmin },
        };
      }
      if (before.series?.isAdmin === isAdmin && before.passwords.includes(hash)) return before;
      throw seriesError("ALREADY_EXISTS", "user already exists");
    };
    return this.#users.update(toBinaryString(name), change, [given]);
  }

  async drop(name: string): Promise<void> {
    const state = this.#users.find(toBinaryString(name))?.access.state;
    if (state === undefined) throw userNotFound();
    // The default user is left to delete(), which rejects it with a more specific error.
    if (name !== defaultUserName && hasOtherRules(state)) {
      throw otherRules(`remove it with ACL DELUSER ${name}`);
    }
    const count = await this.#users.delete([toBinaryString(name)]);
    if (count === 0) throw userNotFound();
  }

  /** Refuses users with ACL rules, because their password gives access to more than time series. */
  setPassword(name: string, password: string): Promise<void> {
    const given = toSuppliedPassword(toBinaryString(password));
    const change = (before: StoredUserState): StoredUserState => {
      if (hasOtherRules(before)) {
        throw otherRules(`set its password with ACL SETUSER ${name}`);
      }
      return { ...before, noPassword: false, passwords: [given.sha256] };
    };
    return this.#change(name, change, [given]);
  }

  /** Replaces the user's previous grant on this database, as in InfluxDB 1.x. */
  grant({ user, database, privilege }: DatabaseGrant): Promise<void> {
    return this.#change(user, (before) => {
      const { id } = this.#catalog.requireDatabase(database);
      return withPermissions(before, ({ isAdmin, databases }) => {
        return { isAdmin, databases: { ...databases, [id]: privilege } };
      });
    });
  }

  /** Revoking READ from ALL PRIVILEGES leaves WRITE, and vice versa. */
  revoke({ user, database, privilege }: DatabaseGrant): Promise<void> {
    return this.#change(user, (before) => {
      const { id } = this.#catalog.requireDatabase(database);
      return withPermissions(before, ({ isAdmin, databases }) => {
        const left = remaining(databases[id] ?? "NO PRIVILEGES", privilege);
        return { isAdmin, databases: { ...databases, [id]: left } };
      });
    });
  }

  setAdmin(user: string, isAdmin: boolean): Promise<void> {
    return this.#change(user, (before) => {
      return withPermissions(before, ({ databases }) => ({ isAdmin, databases }));
    });
  }

  #change(
    name: string,
    change: (before: StoredUserState) => StoredUserState,
    passwords?: readonly SuppliedPassword[],
  ): Promise<void> {
    const changeKnown = (before: StoredUserState | undefined): StoredUserState => {
      if (before === undefined) throw userNotFound();
      return change(before);
    };
    return this.#users.update(toBinaryString(name), changeKnown, passwords);
  }
}

function withPermissions(
  state: StoredUserState,
  change: (before: SeriesPermissions) => SeriesPermissions,
): StoredUserState {
  return { ...state, series: change(state.series ?? noPermissions) };
}

function remaining(
  before: SeriesPrivilege | "NO PRIVILEGES",
  revoked: SeriesPrivilege,
): SeriesPrivilege | "NO PRIVILEGES" {
  if (revoked === "ALL PRIVILEGES" || before === revoked) return "NO PRIVILEGES";
  if (before === "ALL PRIVILEGES") return revoked === "READ" ? "WRITE" : "READ";
  return before;
}

/** Returns true if the user has no permissions outside of time series. */
export function isSeriesOnlyUser(state: StoredUserState): boolean {
  if (state.roles !== undefined) return false;
  return ruleSetsOf(state).every(({ commands }) => commands.every((rule) => rule.startsWith("-")));
}

/** Returns true if ACL SETUSER created the user or granted it commands. */
function hasOtherRules(state: StoredUserState): boolean {
  return state.series === undefined || !isSeriesOnlyUser(state);
}

function otherRules(remedy: string): Error {
  return seriesError("PERMISSION_DENIED", `user has rules of ACL SETUSER: ${remedy}`);
}

function userNotFound(): Error {
  return seriesError("NOT_FOUND", "user not found");
}
