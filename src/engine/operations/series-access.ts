/**
 * Authenticates and authorizes time-series requests. Error messages match InfluxDB 1.x.
 *
 *   no authentication   the default user is a passwordless administrator and `requireCredentials`
 *                       was not called: every request runs as that user, whatever its
 *                       credentials, as in InfluxDB 1.x without auth
 *   no user yet         credentials are required but no user exists: the only allowed request
 *                       creates the first administrator
 *   otherwise           a user's password or an API key is required
 *
 * Denied requests are recorded in UserStore.denials.
 */
import { CronosError } from "../../base/errors.ts";
import { isWriteStatement } from "../../influxql/is-write-statement.ts";
import type { Statement } from "../../influxql/ast.ts";
import { printStatement } from "../../influxql/print-statement.ts";
import type { SeriesDatabase } from "../../models/series/catalog/catalog.ts";
import { distinctMeasurementsInLines } from "../../models/series/lines/line-measurements.ts";
import type { Clock } from "../../ports/clock.ts";
import type { MetricReader } from "../series/promql/promql-service.ts";
import type { QueryCaller } from "../series/results/query-caller.ts";
import type { SeriesCredentials } from "../series/access/series-credentials.ts";
import type { SeriesApiKeyStore } from "../series/access/series-keys.ts";
import type { SeriesPrincipal } from "../series/access/series-principal.ts";
import { principalForApiKey, principalForAccount } from "../series/access/series-principal.ts";
import { measurementsReadBy, requiredPrivileges } from "../series/access/series-privileges.ts";
import { mayConsumeTopic, mayPublishToTopic } from "./series-task-authorizer.ts";
import { unrestrictedUserState, UserPermissions } from "../auth/access.ts";
import type { Account, UserStore } from "../auth/user-store.ts";

/** An authenticated caller, or "nobody" if no user has been created yet. */
export type SeriesCaller = SeriesPrincipal | "nobody";

export interface SeriesAccessControlOptions {
  readonly users: UserStore;
  readonly keys: Pick<SeriesApiKeyStore, "find" | "onDropped">;
  readonly catalog: { database(name: string): SeriesDatabase | undefined };
  readonly clock: Pick<Clock, "now">;
  /** If set, every request runs as this account, without credentials. */
  readonly trusted?: Account;
}

export class SeriesAccessControl {
  readonly #options: SeriesAccessControlOptions;
  #isRequired = false;

  constructor(options: SeriesAccessControlOptions) {
    this.#options = options;
  }

  /** Returns a copy that allows everything, for callers that can read the database's files. */
  unrestricted(): SeriesAccessControl {
    const { name } = this.#options.users.default;
    const trusted = { name, access: new UserPermissions(unrestrictedUserState), refused() {} };
    return new SeriesAccessControl({ ...this.#options, trusted });
  }

  /** From now on credentials are required, even if the default user has no password. */
  requireCredentials(): void {
    this.#isRequired = true;
  }

  /** Verifies a password as UserStore.verify() does. Await this before calling authenticate(). */
  verify(credentials: SeriesCredentials, client: string): Promise<void> | undefined {
    const { users } = this.#options;
    if (credentials.kind !== "password" || this.#isOpenToAll) return undefined;
    return users.verify(credentials.name, credentials.password, client);
  }

  /**
   * Returns a request's caller, or throws UNAUTHENTICATED. `client` identifies the client in the
   * log.
   */
  authenticate(credentials: SeriesCredentials, client: string): SeriesCaller {
    const { users, keys, trusted } = this.#options;
    if (trusted !== undefined) return principalForAccount(trusted);
    const { state } = users.default.access;
    const isOpen = !this.#isRequired && state.isOn && state.noPassword;
    if (this.#isOpenToAll || (isOpen && credentials.kind === "none")) {
      return principalForAccount(users.default);
    }
    if (!isOpen && !users.some((account) => this.#isUser(account))) return "nobody";
    const refuse = (text: string): never => {
      this.#log({ reason: "auth", object: "series", user: nameIn(credentials), client });
      throw new CronosError("UNAUTHENTICATED", text);
    };
    switch (credentials.kind) {
      case "none":
        return refuse("unable to parse authentication credentials");
      case "key": {
        const key = keys.find(credentials.key);
        return key === undefined ? refuse("authorization failed") : principalForApiKey(key);
      }
      case "login": {
        const account = users.logins.find(credentials.token) && users.find(credentials.name);
        return (account && this.principalOf(account)) ?? refuse("authorization failed");
      }
      case "password": {
        const { name, password } = credentials;
        if (name === "") return refuse("username required");
        const account = users.authenticate(name, password);
        const isAnyone = account?.access.state.noPassword === true;
        if (account === undefined || (this.#isRequired && isAnyone)) {
          return refuse("authorization failed");
        }
        return principalForAccount(account);
      }
    }
  }

  /** True if every request without credentials is rejected. */
  get isProtected(): boolean {
    const { users } = this.#options;
    const { isOn, noPassword } = users.default.access.state;
    if (!this.#isRequired && isOn && noPassword) return false;
    return users.some((account) => this.#isUser(account));
  }

  /**
   * Returns a logged-in user's time-series principal, or undefined if the user lacks a required
   * password.
   */
  principalOf(account: Account): SeriesPrincipal | undefined {
    if (this.#isOpenToAll) return principalForAccount(this.#options.users.default);
    return this.#isRequired && account.access.state.noPassword
      ? undefined
      : principalForAccount(account);
  }

  /**
   * Returns the principal for a connection that is logged in as `account`, or throws
   * UNAUTHENTICATED.
   */
  connectionPrincipal(account: Account, client: string): SeriesPrincipal {
    if (!this.#isRequired || !account.access.state.noPassword) return principalForAccount(account);
    this.#log({ reason: "auth", object: "series", user: account.name, client });
    const text = "Time series need a user with a password here: AUTH first";
    throw new CronosError("UNAUTHENTICATED", text);
  }

  /**
   * The default user counts only once it has a password. While any user exists, anonymous clients
   * may not create an administrator, even if no administrator is left.
   */
  #isUser(account: Account): boolean {
    return account !== this.#options.users.default || !account.access.state.noPassword;
  }

  /** True if all requests run as the default user, regardless of their credentials. */
  get #isOpenToAll(): boolean {
    const { isAdministrator, state } = this.#options.users.default.access;
    return !this.#isRequired && state.isOn && state.noPassword && isAdministrator;
  }

  /**
   * Calls `listener` on any change that may revoke permissions. Returns a function that
   * unsubscribes.
   */
  onChange(listener: () => void): () => void {
    const { users, keys } = this.#options;
    const ends = [users.onChanges(listener), keys.onDropped(listener)];
    return () => ends.forEach((end) => end());
  }

  /**
   * Throws PERMISSION_DENIED unless all statements may run. `database` is the request's default
   * database.
   */
  authorizeQuery(
    caller: SeriesCaller,
    statements: readonly Statement[],
    { database, client }: { readonly database: string; readonly client: string },
  ): void {
    if (caller === "nobody") {
      const [first, second] = statements;
      const makesFirst = first?.kind === "create user" && first.isAdmin && second === undefined;
      if (makesFirst) return;
      const text = "create admin user first or disable authentication";
      throw new CronosError("PERMISSION_DENIED", `error authorizing query: ${text}`);
    }
    for (const statement of statements) {
      const missing = this.#missingPrivilege(caller, statement, database);
      if (missing === undefined) continue;
      this.#log({ reason: "command", object: statement.kind, user: caller.label, client });
      const shown = statement.kind === "create rules" ? { ...statement, text: "..." } : statement;
      const text = `statement '${printStatement(shown)}', requires ${missing}`;
      throw new CronosError(
        "PERMISSION_DENIED",
        `error authorizing query: ${caller.label} not authorized to execute ${text}`,
      );
    }
  }

  /**
   * Throws PERMISSION_DENIED unless the caller may read the database. The result must be passed to
   * the PromQL service, which hides the measurements outside the pattern of an API key.
   */
  authorizeMetrics(
    caller: SeriesCaller,
    { database, client }: { readonly database: string; readonly client: string },
  ): MetricReader {
    if (caller !== "nobody" && (caller.isAdmin || this.#mayRead(caller, database))) {
      return { asker: this.queryCallerOf(caller, client), pattern: caller.pattern };
    }
    const user = caller === "nobody" ? caller : caller.label;
    this.#log({ reason: "command", object: "promql", user, client });
    const text = `${user} not authorized to read metrics, requires READ on ${database}`;
    throw new CronosError("PERMISSION_DENIED", `error authorizing query: ${text}`);
  }

  /**
   * Throws PERMISSION_DENIED unless the write is allowed. A missing database is left to the write
   * service.
   */
  authorizeWrite(
    caller: SeriesCaller,
    {
      database: name,
      lines,
      client,
      measurements,
    }: {
      readonly database: string;
      /**
       * The line protocol input. It is parsed only if the caller is limited to some measurements.
       */
      readonly lines: Uint8Array;
      /** The measurements in `lines`, if they have already been parsed. */
      readonly measurements?: Iterable<string> | undefined;
      readonly client: string;
    },
  ): void {
    const database = this.#options.catalog.database(name);
    if (database === undefined) return;
    const shown = JSON.stringify(name);
    if (caller === "nobody") {
      const text = `user is required to write to database ${shown}`;
      throw new CronosError("PERMISSION_DENIED", text);
    }
    const refuse = (what: string): never => {
      this.#log({ reason: "command", object: "write", user: caller.label, client });
      const text = `${caller.writerLabel} is not authorized to write to ${what}`;
      throw new CronosError("PERMISSION_DENIED", text);
    };
    if (!caller.may("WRITE", database)) refuse(`database ${shown}`);
    if (caller.pattern === undefined) return;
    for (const measurement of measurements ?? distinctMeasurementsInLines(lines)) {
      if (!caller.pattern.matches(measurement)) {
        refuse(`measurement ${JSON.stringify(measurement)} of database ${shown}`);
      }
    }
  }

  /** Returns true if the database is visible to the caller, which requires read or write access. */
  sees(caller: SeriesCaller, name: string): boolean {
    const database = this.#options.catalog.database(name);
    if (caller === "nobody" || database === undefined) return false;
    return caller.may("READ", database) || caller.may("WRITE", database);
  }

  /** Whether the caller may read a database. */
  #mayRead(caller: SeriesCaller, name: string): boolean {
    const database = this.#options.catalog.database(name);
    return caller !== "nobody" && database !== undefined && caller.may("READ", database);
  }

  /** Returns the caller's identity and permissions in the form that the query service needs. */
  queryCallerOf(caller: SeriesCaller, client?: string): QueryCaller {
    const account = caller === "nobody" ? undefined : caller.account;
    return {
      id: caller === "nobody" ? caller : caller.id,
      user: account === undefined || this.#isAnonymousAccount(account) ? undefined : account.name,
      label: caller === "nobody" ? caller : caller.label,
      client,
      get isAdmin() {
        return caller !== "nobody" && caller.isAdmin;
      },
      maySee: (database) => this.sees(caller, database),
      mayRead: (database) => this.#mayRead(caller, database),
    };
  }

  /** Returns true if authentication is off and every request runs as this account. */
  #isAnonymousAccount(account: Account): boolean {
    if (account === this.#options.trusted) return true;
    return account === this.#options.users.default && this.#isOpenToAll;
  }

  /** Describes the privilege that the caller lacks for the statement, if any. */
  #missingPrivilege(
    caller: SeriesPrincipal,
    statement: Statement,
    given: string,
  ): string | undefined {
    if (caller.isAdmin) return this.#missingTopicAccess(caller, statement);
    for (const requirement of requiredPrivileges(statement)) {
      if (requirement === "admin") return "admin privilege";
      const name = requirement.database === "" ? given : requirement.database;
      const database = this.#options.catalog.database(name);
      const needed = `${requirement.privilege} on ${name}`;
      // Deny write statements to API keys: a key may only write new points, which no statement
      // does.
      if (caller.account === undefined && isWriteStatement(statement)) {
        return `a user with ${needed}: API keys read and write points, and change nothing`;
      }
      if (database === undefined || !caller.may(requirement.privilege, database)) return needed;
    }
    const { pattern } = caller;
    if (pattern === undefined) return this.#missingTopicAccess(caller, statement);
    const isWithin = measurementsReadBy(statement)?.every(({ name, regex }) => {
      return regex === undefined && pattern.matches(name);
    });
    return isWithin === true ? undefined : `measurements by name that match /${pattern.source}/`;
  }

  /**
   * Creating a binding requires access to its topic, because it exposes the events to the
   * database's readers. Rules publish on behalf of their author.
   */
  #missingTopicAccess({ account }: SeriesPrincipal, statement: Statement): string | undefined {
    if (statement.kind === "create rules" && statement.topic !== "" && account !== undefined) {
      if (mayPublishToTopic(this.#options.users, account, statement.topic)) return undefined;
      return `the right to publish to topic ${statement.topic}`;
    }
    if (statement.kind !== "create binding" || account === undefined) return undefined;
    const { topic } = statement;
    if (mayConsumeTopic(this.#options.users, account, topic)) return undefined;
    return `the right to subscribe to topic ${topic}`;
  }

  #log(entry: {
    readonly reason: "auth" | "command";
    readonly object: string;
    readonly user: string;
    readonly client: string;
  }): void {
    const { users, clock } = this.#options;
    users.denials.add({ ...entry, context: "toplevel", at: clock.now() });
  }
}

function nameIn(credentials: SeriesCredentials): string {
  return "name" in credentials ? credentials.name : "";
}
