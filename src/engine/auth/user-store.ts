/**
 * Manages the database's users. Each user is stored in a row, and all are cached in memory.
 *
 *   row key                value
 *   "A" + name's bytes     JSON of StoredUserState (access.ts)
 *
 * Clients that do not name a user run as "default". Until that user is changed, it has no row and
 * all permissions. A change becomes visible once it is durable. Changes to one user are serialized.
 * Changes to different users run concurrently, because hashing a new password is slow.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { wallTimeMs } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import { finishSteps, mapInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Random } from "../../ports/random.ts";
import { ChangedRows } from "../../shard/changed-rows.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { AccessDenialLog } from "./access-log.ts";
import type { AccessDenialEntry } from "./access-log.ts";
import type { AccessDenial } from "./access-request.ts";
import type { StoredUserState } from "./access.ts";
import {
  UserPermissions,
  unrestrictedUserState,
  initialUserState,
  withoutSelectors,
} from "./access.ts";
import { AuditLog } from "./audit-log.ts";
import { passwordsDiffer, LoginSessionStore } from "./logins.ts";
import { PasswordVerifier } from "./passwords.ts";
import type { SuppliedPassword, AclCommandCatalog } from "./rules.ts";
import {
  applyAclRule,
  joinAclSelectorArguments,
  toSuppliedPassword,
  passwordHash,
  passwordInRule,
} from "./rules.ts";
import { decoySalt, makeScramKeys, parseScramKeys, existingOrNewScramSalt } from "./scram-keys.ts";
import type { ScramKeys } from "./scram-keys.ts";
import { isStoredPassword } from "./stored-password.ts";

const prefix: Key = "A";
export { prefix as usersPrefix };
const USERS_MAX = 10_000;
const NAME_BYTES_MAX = 255;
/** The delay before retrying after a password could not be rehashed. */
const REHASH_RETRY_MS = 60_000;
const SECRET_BYTES = 32;
/** The reserved disk space that a change to a user may use when the disk is full. */
const RESERVE_BYTES = 64 * 1024;
export const defaultUserName = "default";
const noPermissions = new UserPermissions(initialUserState);

/** A user and its permissions. The object keeps its identity for as long as the user exists. */
export interface Account {
  readonly name: string;
  /** The current permissions. A change replaces this object rather than mutating it. */
  readonly access: UserPermissions;
  /** Logs a denied request from a protocol without connection state, such as HTTP or gRPC. */
  refused(denial: AccessDenial): void;
}

/** A notification that a user was changed or deleted. */
export interface UserChange {
  readonly account: Account;
  readonly isDeleted: boolean;
  /** The user's state before the change. */
  readonly before: StoredUserState;
  /**
   * Whether another process has replaced an unsalted hash. Its password may be unchanged, although
   * authenticate() rejects it until verify() has run again.
   */
  readonly mayBeRehashed?: boolean;
}

/** The changes that have taken effect together, by user name. */
export type UserChanges = ReadonlyMap<string, UserChange>;

/** The data needed to verify a SCRAM-SHA-256 login. An unknown user gets a plausible fake salt. */
export interface ScramCredentials {
  readonly salt: string;
  /**
   * The keys of each password. The list is empty if the user is unknown or disabled, or has no
   * password with SCRAM keys.
   */
  readonly keys: readonly ScramKeys[];
}

/** The default user's state while its password is configured rather than stored. */
export interface ConfiguredUserState extends StoredUserState {
  /**
   * The SHA-256 of the password, which earlier releases omit. The salted hash changes with each start,
   * so without it other processes would take a restart for a new password, and end their calls.
   */
  readonly sha256?: string | undefined;
}

export type PreloadedUsers = readonly (readonly [name: string, access: UserPermissions])[];

interface UserStoreOptions {
  readonly clock?: Pick<Clock, "now">;
  readonly preloaded?: PreloadedUsers | undefined;
}

interface KnownAccount extends Account {
  access: UserPermissions;
}

export class UserStore {
  /** The log of denied requests from all protocols. */
  readonly denials = new AccessDenialLog();
  /** The audit log of changes made by operators. */
  readonly changes: AuditLog;
  /** The login sessions of browsers. */
  readonly logins: LoginSessionStore;
  /**
   * The address at which other machines can reach the server. While it is set, the default user's
   * password cannot be removed.
   */
  publicAddress: string | undefined;
  readonly #shard: Shard;
  readonly #random: Random;
  readonly #passwords: PasswordVerifier;
  readonly #accounts = new Map<string, KnownAccount>();
  readonly #listeners = new Set<(changes: UserChanges) => void>();
  /** The most recently queued change of each user that has changes in progress. */
  readonly #changing = new Map<string, Promise<void>>();
  /** The number of users that are being created. */
  #newCount = 0;
  /**
   * The shard time until which a user's passwords must not be rehashed. It is Infinity while
   * rehashing is in progress.
   */
  readonly #rehashBlockedUntil = new Map<string, number>();
  /** True if the default user's password comes from requirePassword() and is not stored. */
  #hasConfiguredPassword = false;
  /** The password from requirePassword(), kept until rehashPasswords() has derived its keys. */
  #configuredPassword: readonly SuppliedPassword[] = [];
  /**
   * The SHA-256 of the password from requirePassword(), while it is in effect. Logins depend on
   * this value because the salted hash changes with every restart.
   */
  #configuredHash: string | undefined;
  #secret: string | undefined;
  #isReplica = false;

  /** Loads all users from the shard, unless they are preloaded. */
  constructor(shard: Shard, random: Random, { clock, preloaded }: UserStoreOptions = {}) {
    this.#shard = shard;
    this.#random = random;
    this.#passwords = new PasswordVerifier(random);
    const time = clock ?? { now: () => wallTimeMs(shard.now) };
    const passwordsOf = (name: string): string | undefined => this.#passwordsOf(name);
    this.logins = new LoginSessionStore({ shard, random, clock: time, passwordsOf });
    this.changes = new AuditLog(shard, time);
    this.#set(defaultUserName, unrestrictedUserState);
    for (const [name, access] of preloaded ?? finishSteps(preloadUsers(shard.tip)))
      this.#setAccess(name, access);
    const changed = new ChangedRows();
    const rebuild = (view: ReadView): void => {
      const keys = changed.peek();
      if (keys === undefined) this.reload(view);
      else this.reloadRows(view, keys);
      changed.forget(shard.durableIndex);
    };
    shard.attach({ rowPrefix: prefix, onWrite: changed.onWrite, rebuild });
  }

  /** Reloads the users from `view`, after another process has changed their rows. */
  reload(view: ReadView): void {
    const removed = new Set(this.#accounts.keys());
    const changes: (UserChange | undefined)[] = [];
    for (const [key, value] of view.range(prefix, keyAfterPrefix(prefix))) {
      removed.delete(key.slice(prefix.length));
      changes.push(this.#loadRow(key, value));
    }
    for (const name of removed) changes.push(this.#loadRow(prefix + name, undefined));
    this.#notify(changes.filter((change) => change !== undefined));
  }

  /** Works like reload(), if only the rows at `keys` can have changed. */
  reloadRows(view: ReadView, keys: readonly Key[]): void {
    this.#notify(keys.flatMap((key) => this.#loadRow(key, view.get(key)) ?? []));
  }

  #loadRow(key: Key, value: Uint8Array | undefined): UserChange | undefined {
    const name = key.slice(prefix.length);
    const before = this.#accounts.get(name)?.access.state;
    if (value === undefined)
      return before === undefined || name === defaultUserName ? undefined : this.#remove(name);
    const text = asBuffer(value).toString();
    const known = JSON.stringify(before);
    if (text === known) return undefined;
    const found = JSON.parse(text) as StoredUserState;
    const { noPassword, passwords, scram = {}, replacedPassword } = before ?? found;
    // A follower learns here that a client of the leader has replaced the configured password.
    const isReplaced = (found.replacedPassword ?? replacedPassword) !== replacedPassword;
    if (isReplaced && !this.#isReplica) {
      this.#hasConfiguredPassword = false;
      this.#configuredHash = undefined;
    }
    const isGiven = this.#hasConfiguredPassword && name === defaultUserName;
    const state = isGiven ? { ...found, noPassword, passwords, scram } : found;
    if (isGiven && JSON.stringify(state) === known) return undefined;
    const isReplacedPlainHash = (hash: string): boolean =>
      !isStoredPassword(hash) && !state.passwords.includes(hash);
    return {
      account: this.#set(name, state),
      isDeleted: false,
      before: before ?? initialUserState,
      mayBeRehashed: state.isOn && passwords.some(isReplacedPlainHash),
    };
  }

  /** The default user's state if its password comes from requirePassword(), otherwise undefined. */
  get givenDefault(): ConfiguredUserState | undefined {
    if (!this.#hasConfiguredPassword) return undefined;
    const { state } = this.default.access;
    const sha256 = this.#configuredHash;
    const isOnly = state.passwords.every((each) =>
      this.#passwords.cachedMatch(sha256 ?? "", [each]),
    );
    return isOnly ? { ...state, sha256 } : state;
  }

  /**
   * Makes this instance mirror the users of another process. `given` is the default user's state
   * there if its password is configured rather than stored (see `givenDefault`).
   */
  follow(given: ConfiguredUserState | undefined): void {
    const before = this.default.access.state;
    this.#isReplica = true;
    this.#hasConfiguredPassword = given !== undefined;
    if (given === undefined) return;
    const { sha256, ...state } = given;
    if (JSON.stringify(state) === JSON.stringify(before)) return;
    const account = this.#set(defaultUserName, state);
    if (sha256 !== undefined) this.#passwords.trust(state.passwords, sha256);
    this.#notify([{ account, isDeleted: false, before }]);
  }

  #passwordsOf(name: string): string | undefined {
    const state = this.#accounts.get(name)?.access.state;
    if (state?.isOn !== true) return undefined;
    const given = name === defaultUserName ? this.#configuredHash : undefined;
    return given ?? (state.noPassword ? "nopass" : String(state.passwords));
  }

  #remove(name: string): UserChange {
    const before = this.#accounts.get(name)?.access.state ?? initialUserState;
    // Remove all permissions before deleting, because other code may still hold the Account object.
    const account = this.#setAccess(name, noPermissions);
    this.#accounts.delete(name);
    return { account, isDeleted: true, before };
  }

  /** The user of clients that have not logged in. */
  get default(): Account {
    return this.#accounts.get(defaultUserName) as Account;
  }

  /** All users, sorted by name. */
  get all(): readonly Account[] {
    return [...this.#accounts.values()].toSorted((a, b) => (a.name < b.name ? -1 : 1));
  }

  some(test: (account: Account) => boolean): boolean {
    for (const account of this.#accounts.values()) if (test(account)) return true;
    return false;
  }

  find(name: string): Account | undefined {
    return this.#accounts.get(name);
  }

  /** Generates a random password with the given number of hexadecimal digits. */
  makePassword(digits: number): string {
    const bytes = this.#random.bytes(Math.ceil(digits / 2));
    return Buffer.from(bytes).toString("hex").slice(0, digits);
  }

  /**
   * Verifies a password and caches the result for a following call to authenticate(). Returns
   * undefined if the result is already known. Checks are queued per `client` address, so a client
   * that sends many wrong passwords does not delay others. Rejects with OVERLOADED if that queue is
   * full.
   */
  verify(name: string, password: string, client: string): Promise<void> | undefined {
    if (this.authenticate(name, password) !== undefined) return undefined;
    const state = this.#accounts.get(name)?.access.state;
    return this.#passwords.check({
      name,
      sha256: passwordHash(password),
      stored: state?.isOn === true ? state.passwords : undefined,
      client: client.replace(/:\d+$/, ""),
    });
  }

  /**
   * Returns the user's account if verify() has confirmed the password. Returns undefined otherwise,
   * or if the user is missing or disabled.
   */
  authenticate(name: string, password: string): Account | undefined {
    const account = this.#accounts.get(name);
    if (account?.access.state.isOn !== true) return undefined;
    const { noPassword, passwords, scram } = account.access.state;
    if (noPassword) return account;
    const stored = this.#passwords.cachedMatch(passwordHash(password), passwords);
    if (stored === undefined) return undefined;
    const isNew = passwords.every(isStoredPassword) && scram?.[stored] !== undefined;
    if (!isNew && !this.#isReplica) this.#rehashInBackground(name, password);
    return account;
  }

  /** Returns the salt and keys for a SCRAM login, after waiting for pending changes to the user. */
  async scramLogin(name: string): Promise<ScramCredentials> {
    await this.#changing.get(name);
    const state = this.#accounts.get(name)?.access.state;
    const stored = state?.isOn === true ? Object.values(state.scram ?? {}) : [];
    const keys = stored.flatMap((text) => parseScramKeys(text) ?? []);
    this.#secret ??= Buffer.from(this.#random.bytes(SECRET_BYTES)).toString("hex");
    return { salt: keys[0]?.salt ?? decoySalt(this.#secret, name), keys };
  }

  /** Delays a client after a failed SCRAM proof, so that guessing is as slow as with verify(). */
  slowDown(client: string): Promise<void> {
    return this.#passwords.simulateCheck(client.replace(/:\d+$/, ""));
  }

  /** Returns true if `password` is the user's only password. */
  async hasOnlyPassword(name: string, password: string): Promise<boolean> {
    const { noPassword = true, passwords = [] } = this.#accounts.get(name)?.access.state ?? {};
    if (noPassword || passwords.length !== 1) return false;
    const sha256 = passwordHash(password);
    return (await this.#passwords.reveal(passwords, [sha256]))[0] === sha256;
  }

  /** Returns true if this is the configured password that a client has replaced. */
  async wasReplaced(password: string): Promise<boolean> {
    const { replacedPassword } = this.default.access.state;
    if (replacedPassword === undefined) return false;
    const sha256 = passwordHash(password);
    return (await this.#passwords.reveal([replacedPassword], [sha256]))[0] === sha256;
  }

  /**
   * Makes wasReplaced() false for `password`, or for all passwords if it is omitted. Resolves once
   * that is durable.
   */
  forgetReplacedPassword(password?: string): Promise<void> {
    return this.#enqueue([defaultUserName], async () => {
      if (this.default.access.state.replacedPassword === undefined) return;
      if (password !== undefined && !(await this.wasReplaced(password))) return;
      // Edit the row, because the state in memory may have a password that must not be stored.
      await this.#shard.execute((tx) => {
        const key = prefix + defaultUserName;
        const row = JSON.parse(asBuffer(must(tx.get(key))).toString()) as StoredUserState;
        tx.useReserve(RESERVE_BYTES);
        tx.put(key, Buffer.from(JSON.stringify(withoutReplacedPassword(row))));
      });
      this.#set(defaultUserName, withoutReplacedPassword(this.default.access.state));
    });
  }

  /** Makes this the default user's only password until the database is closed. It is not stored. */
  requirePassword(password: string): void {
    const { state } = this.default.access;
    this.#hasConfiguredPassword = true;
    this.#configuredPassword = [toSuppliedPassword(password)];
    const isOther =
      this.#configuredHash !== undefined && this.#configuredHash !== passwordHash(password);
    if (isOther) void this.logins.endAllOf(defaultUserName);
    const sha256 = (this.#configuredHash = passwordHash(password));
    // Keep a stored hash of the same password. Other shards have verified their calls against it,
    // and the next leader may use it.
    const hash = this.#passwords.cachedMatch(sha256, state.passwords) ?? sha256;
    this.#set(defaultUserName, { ...state, noPassword: false, passwords: [hash] });
    // Notify listeners, so that clients that connected without a password lose their permissions.
    this.#notify([{ account: this.default, isDeleted: false, before: state }]);
  }

  /**
   * Stores the default user's only password; "" removes the password requirement. Resolves once the
   * change is durable. Rejects with INVALID_ARGUMENT if other machines could then connect without a
   * password.
   */
  async setDefaultPassword(password: string): Promise<void> {
    const noPassword = password === "";
    if (noPassword && this.publicAddress !== undefined) {
      throw new CronosError(
        "INVALID_ARGUMENT",
        `other machines could reach ${this.publicAddress} without a password: give one, or ` +
          "start the server with --insecure",
      );
    }
    const given = noPassword ? [] : [toSuppliedPassword(password)];
    const passwords = given.map(({ sha256 }) => sha256);
    const change = (before = unrestrictedUserState): StoredUserState => ({
      ...before,
      noPassword,
      passwords,
    });
    return this.#update(defaultUserName, change, given);
  }

  /**
   * Applies rules to a user atomically, creating the user if needed. Resolves once the change is
   * durable. Rejects with INVALID_ARGUMENT for a bad rule or name, and with TOO_LARGE if there are
   * too many users.
   */
  async change(name: string, words: readonly string[], names: AclCommandCatalog): Promise<void> {
    const rules = joinAclSelectorArguments(words);
    const change = (before: StoredUserState | undefined): StoredUserState => {
      return rules.reduce(
        (state, rule) => applyAclRule(state, rule, names),
        before ?? initialUserState,
      );
    };
    return this.#update(
      name,
      change,
      rules.flatMap((rule) => passwordInRule(rule) ?? []),
    );
  }

  /**
   * Replaces a user's state with the result of `change`, which receives the current state, or
   * undefined for a new user. `change` adds passwords as SHA-256 hashes, and sees the existing
   * passwords that are listed in `given` in that form too. If it replaces the user's rules, as
   * granting roles does, the selectors are dropped so that no old permissions remain.
   *
   * Resolves once the change is durable. Rejects if `change` throws, and in the same cases as the
   * method change().
   */
  update(
    name: string,
    change: (before: StoredUserState | undefined) => StoredUserState,
    given: readonly SuppliedPassword[] = [],
  ): Promise<void> {
    const changeAll = (before: StoredUserState | undefined): StoredUserState => {
      const changed = change(before);
      const kinds = ["commands", "keys", "channels", "namespaces"] as const;
      const isReplaced = kinds.some((kind) => changed[kind] !== before?.[kind]);
      return before !== undefined && isReplaced ? withoutSelectors(changed) : changed;
    };
    return this.#update(name, changeAll, given);
  }

  #update(
    name: string,
    change: (before: StoredUserState | undefined) => StoredUserState,
    given: readonly SuppliedPassword[],
  ): Promise<void> {
    return this.#enqueue([name], async () => {
      const before = this.#accounts.get(name)?.access.state;
      const hashes = given.map(({ sha256 }) => sha256);
      const passwords = await this.#passwords.reveal(before?.passwords ?? [], hashes);
      const shown = before && { ...before, passwords };
      const changed = change(shown);
      if (changed === shown) return;
      checkName(name);
      const isOther = shown !== undefined && passwordsDiffer(shown, changed);
      const replaced = isOther && name === defaultUserName ? this.#configuredHash : undefined;
      const [replacedPassword] =
        replaced === undefined
          ? [before?.replacedPassword]
          : await this.#passwords.store([replaced], before?.passwords ?? []);
      const hashed = await this.#withKeys(changed, before, given);
      const state = replacedPassword === undefined ? hashed : { ...hashed, replacedPassword };
      const account = await (before ? this.#store(name, state) : this.#create(name, state));
      if (isOther && name === defaultUserName) this.#configuredHash = undefined;
      this.#notify([{ account, isDeleted: false, before: before ?? initialUserState }]);
      if (isOther || (before?.isOn === true && !state.isOn)) await this.logins.endAllOf(name);
    });
  }

  /**
   * Rehashes passwords that an earlier version stored as a plain SHA-256, and derives SCRAM keys
   * for `password`. The password from requirePassword() is converted in memory only.
   */
  rehashPasswords(name: string, password?: string): Promise<void> {
    return this.#enqueue([name], async () => {
      const state = this.#accounts.get(name)?.access.state;
      if (state === undefined) return;
      const isGiven = this.#hasConfiguredPassword && name === defaultUserName;
      const given =
        password === undefined
          ? isGiven
            ? this.#configuredPassword
            : []
          : [toSuppliedPassword(password)];
      const hashes = given.map(({ sha256 }) => sha256);
      const passwords = await this.#passwords.reveal(state.passwords, hashes);
      const renewed = await this.#withKeys({ ...state, passwords }, state, given);
      // requirePassword() bypasses the queue and may have run meanwhile. Do not restore the old
      // password.
      if (this.#accounts.get(name)?.access.state !== state) return;
      if (isGiven) {
        this.#configuredPassword = [];
        this.#set(name, renewed);
      } else if (passwordsDiffer(renewed, state) || hasMoreKeys(renewed, state)) {
        await this.#store(name, renewed);
      }
    });
  }

  /** Starts rehashing in the background after a login. If that fails, a later login tries again. */
  #rehashInBackground(name: string, password: string): void {
    if ((this.#rehashBlockedUntil.get(name) ?? 0) > this.#shard.now) return;
    this.#rehashBlockedUntil.set(name, Number.POSITIVE_INFINITY);
    this.rehashPasswords(name, password).then(
      () => this.#rehashBlockedUntil.delete(name),
      () => this.#rehashBlockedUntil.set(name, this.#shard.now + REHASH_RETRY_MS),
    );
  }

  /** Converts a state to its stored form: hashes the passwords and adds SCRAM keys for `given`. */
  async #withKeys(
    { scram = {}, ...changed }: StoredUserState,
    before: StoredUserState | undefined,
    given: readonly SuppliedPassword[],
  ): Promise<StoredUserState> {
    const passwords = await this.#passwords.store(changed.passwords, before?.passwords ?? []);
    const keys: Record<string, string> = {};
    const salt = existingOrNewScramSalt(scram, this.#random);
    for (const [at, stored] of passwords.entries()) {
      const text = given.find(({ sha256 }) => sha256 === changed.passwords[at])?.text;
      const own = scram[stored] ?? (text === undefined ? text : await makeScramKeys(text, salt));
      if (own !== undefined) keys[stored] = own;
    }
    const hasKeys = Object.keys(keys).length > 0;
    return { ...changed, passwords, ...(hasKeys ? { scram: keys } : {}) };
  }

  /** Deletes users. Resolves to the number deleted once the change is durable. */
  delete(names: readonly string[]): Promise<number> {
    return this.#enqueue(names, async () => {
      if (names.includes(defaultUserName)) {
        throw new CronosError("INVALID_ARGUMENT", "The 'default' user cannot be removed");
      }
      const found = [...new Set(names)].filter((name) => this.#accounts.has(name));
      if (found.length === 0) return 0;
      await this.#shard.execute((tx) => {
        for (const name of found) tx.delete(prefix + name);
      });
      this.#notify(found.map((name) => this.#remove(name)));
      await this.logins.endAllOf(...found);
      return found.length;
    });
  }

  /** Logs a denied HTTP or gRPC request. `client` may be omitted if the address is unknown. */
  logDenial(
    user: string,
    { reason, object }: Pick<AccessDenialEntry, "reason" | "object">,
    client = "HTTP or gRPC",
  ): void {
    const at = wallTimeMs(this.#shard.now);
    this.denials.add({ reason, object, user, client, context: "toplevel", at });
  }

  /** Calls `listener` when a user is changed or deleted. Returns a function that unsubscribes. */
  onChange(listener: (change: UserChange) => void): () => void {
    return this.onChanges((changes) => changes.forEach((change) => listener(change)));
  }

  /** Works like onChange(), with one call for all users that change together, which may be thousands. */
  onChanges(listener: (changes: UserChanges) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #notify(changes: readonly UserChange[]): void {
    if (changes.length === 0) return;
    const byName = new Map(changes.map((change) => [change.account.name, change]));
    for (const listener of this.#listeners) listener(byName);
  }

  async #create(name: string, state: StoredUserState): Promise<Account> {
    if (this.#accounts.size + this.#newCount >= USERS_MAX) {
      throw new CronosError("TOO_LARGE", `Users must be at most ${USERS_MAX}`);
    }
    this.#newCount++;
    try {
      return await this.#store(name, state);
    } finally {
      this.#newCount--;
    }
  }

  async #store(name: string, state: StoredUserState): Promise<Account> {
    const value = Buffer.from(JSON.stringify(state));
    await this.#shard.execute((tx) => {
      // Use reserved disk space, so that a compromised account can be disabled even on a full disk.
      tx.useReserve(RESERVE_BYTES);
      tx.put(prefix + name, value);
    });
    return this.#set(name, state);
  }

  #set(name: string, state: StoredUserState): Account {
    return this.#setAccess(name, new UserPermissions(state));
  }

  #setAccess(name: string, access: UserPermissions): Account {
    const known = this.#accounts.get(name);
    const stored = known?.access.state.passwords ?? [];
    this.#passwords.forget(stored.filter((each) => !access.state.passwords.includes(each)));
    if (known === undefined) {
      const account = {
        name,
        access,
        refused: (denial: AccessDenial) => this.logDenial(name, denial),
      };
      this.#accounts.set(name, account);
      return account;
    }
    known.access = access;
    return known;
  }

  /** Runs `change` after all earlier changes to these users have finished. */
  #enqueue<T>(names: readonly string[], change: () => Promise<T>): Promise<T> {
    const earlier = names.map((name) => this.#changing.get(name));
    const done = Promise.all(earlier).then(change);
    const ended = done
      .then(
        () => {},
        () => {},
      )
      .then(() => {
        for (const name of names) {
          if (this.#changing.get(name) === ended) this.#changing.delete(name);
        }
      });
    for (const name of names) this.#changing.set(name, ended);
    return done;
  }
}

/** Reads all stored users and compiles their rules. */
export function preloadUsers(view: ReadView): Steps<PreloadedUsers> {
  return mapInSteps(view.range(prefix, keyAfterPrefix(prefix)), ([key, value]) => {
    const state = JSON.parse(asBuffer(value).toString()) as StoredUserState;
    return [key.slice(prefix.length), new UserPermissions(state)] as const;
  });
}

function withoutReplacedPassword(state: StoredUserState): StoredUserState {
  const { replacedPassword: _, ...rest } = state;
  return rest;
}

function hasMoreKeys({ scram: after = {} }: StoredUserState, before: StoredUserState): boolean {
  return Object.keys(after).some((stored) => before.scram?.[stored] === undefined);
}

function checkName(name: string): void {
  if (name.length > 0 && name.length <= NAME_BYTES_MAX && !/[ \0\r\n]/.test(name)) return;
  throw new CronosError(
    "INVALID_ARGUMENT",
    name.length > NAME_BYTES_MAX
      ? `Usernames must have at most ${NAME_BYTES_MAX} bytes`
      : "Usernames can't contain spaces or null characters",
  );
}

/** Returns true if the user is enabled and needs no password. */
export function isPasswordless({ access }: Account): boolean {
  return access.state.isOn && access.state.noPassword;
}
