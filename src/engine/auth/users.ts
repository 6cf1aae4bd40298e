/**
 * The users of the whole database: rows, and all of them in memory.
 *
 *   row key                value
 *   "A" + name's bytes     JSON of AccessState (access.ts)
 *
 * Clients that name no user are "default"; until that user is changed it has no row and may do
 * everything. A change is seen once it is durable. Changes of one user run one at a time; those of
 * different users overlap, because a new password takes long to compute.
 */
import { CronosError } from "../../base/errors.ts";
import { wallTimeMs } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Random } from "../../ports/random.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { AccessLog } from "./access-log.ts";
import type { AccessLogEntry } from "./access-log.ts";
import type { Denial } from "./access-request.ts";
import type { AccessState } from "./access.ts";
import { Access, everything, newUser, withoutSelectors } from "./access.ts";
import { ChangeLog } from "./change-log.ts";
import { hasOtherPasswords, Logins } from "./logins.ts";
import { Passwords } from "./passwords.ts";
import type { NamedPassword, RuleNames } from "./rules.ts";
import { applyRule, joinSelectors, named, passwordHash, passwordNamed } from "./rules.ts";
import { decoySalt, makeScramKeys, readScramKeys, scramSalt } from "./scram-keys.ts";
import type { ScramKeys } from "./scram-keys.ts";
import { isStoredPassword } from "./stored-password.ts";

const prefix: Key = "A";
export { prefix as usersPrefix };
const USERS_MAX = 10_000;
const NAME_BYTES_MAX = 255;
/** After a password could not be stored anew, how long it is not tried again. */
const RENEWAL_PAUSE_MS = 60_000;
const SECRET_BYTES = 32;
/** What a change of a user may take of a full disk. */
const RESERVE_BYTES = 64 * 1024;
export const defaultUser = "default";

/** A user and its rights. The same object for as long as the user exists. */
export interface Account {
  readonly name: string;
  /** Replaced, never changed. */
  readonly access: Access;
  /** Notes that it was denied something, over a protocol whose requests have no connection. */
  refused(denial: Denial): void;
}

/** A user that was changed or deleted. */
export interface UserChange {
  readonly account: Account;
  readonly isDeleted: boolean;
  /** The rules until now. */
  readonly before: AccessState;
}

/** What a login with SCRAM-SHA-256 is checked with. It looks the same for unknown users. */
export interface ScramLogin {
  readonly salt: string;
  /** Of each password. None: the user is unknown, off, or has only passwords without keys. */
  readonly keys: readonly ScramKeys[];
}

interface KnownAccount extends Account {
  access: Access;
}

export class Users {
  /** What was denied, whatever the protocol. */
  readonly denials = new AccessLog();
  /** What they have changed as operators. */
  readonly changes: ChangeLog;
  /** The sessions of browsers. */
  readonly logins: Logins;
  /** Where other machines reach a server that was not allowed to run without a password. */
  publicAddress: string | undefined;
  readonly #shard: Shard;
  readonly #random: Random;
  readonly #passwords: Passwords;
  readonly #accounts = new Map<string, KnownAccount>();
  readonly #listeners = new Set<(change: UserChange) => void>();
  /** The last change of each user that is being changed. */
  readonly #changing = new Map<string, Promise<void>>();
  /** Users that are being created. */
  #newCount = 0;
  /** Users whose passwords are being stored anew; or until when (shard time) that waits. */
  readonly #renewing = new Map<string, number>();
  /** The default user's password is that of requirePassword(), which is not stored. */
  #isGiven = false;
  /** The same, until renewPasswords() has made keys of it. */
  #given: readonly NamedPassword[] = [];
  /** Its SHA-256, for as long as it is in effect: its salted hash differs after each start. */
  #givenHash: string | undefined;
  #secret: string | undefined;
  #isCopy = false;

  /** Reads all users. */
  constructor(shard: Shard, random: Random, clock?: Pick<Clock, "now">) {
    this.#shard = shard;
    this.#random = random;
    this.#passwords = new Passwords(random);
    const time = clock ?? { now: () => wallTimeMs(shard.now) };
    const passwordsOf = (name: string): string | undefined => this.#passwordsOf(name);
    this.logins = new Logins({ shard, random, clock: time, passwordsOf });
    this.changes = new ChangeLog(shard, time);
    this.#set(defaultUser, everything);
    for (const [name, state] of this.#stored(shard.tip)) this.#set(name, state);
    shard.attach({ rebuild: (view) => this.reload(view) });
  }

  *#stored(view: ReadView): Iterable<[name: string, state: AccessState]> {
    for (const [key, value] of view.range(prefix, keyAfterPrefix(prefix))) {
      const text = Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("utf8");
      yield [key.slice(prefix.length), JSON.parse(text) as AccessState];
    }
  }

  /** The rows are a copy, and others have changed the users. */
  reload(view: ReadView): void {
    const stored = new Map(this.#stored(view));
    for (const [name, found] of stored) {
      const before = this.#accounts.get(name)?.access.state;
      const { noPassword, passwords, scram = {} } = before ?? found;
      const isGiven = this.#isGiven && name === defaultUser;
      const state = isGiven ? { ...found, noPassword, passwords, scram } : found;
      if (JSON.stringify(before) === JSON.stringify(state)) continue;
      const account = this.#set(name, state);
      this.#tell({ account, isDeleted: false, before: before ?? newUser });
    }
    for (const name of this.#accounts.keys()) {
      if (!stored.has(name) && name !== defaultUser) this.#remove(name);
    }
  }

  /** The default user, if its password is not the stored one. */
  get givenDefault(): AccessState | undefined {
    return this.#isGiven ? this.default.access.state : undefined;
  }

  /** From now on the users are a copy of those of another process, with its `givenDefault`. */
  follow(given: AccessState | undefined): void {
    const before = this.default.access.state;
    this.#isCopy = true;
    this.#isGiven = given !== undefined;
    if (given === undefined || JSON.stringify(given) === JSON.stringify(before)) return;
    this.#tell({ account: this.#set(defaultUser, given), isDeleted: false, before });
  }

  #passwordsOf(name: string): string | undefined {
    const state = this.#accounts.get(name)?.access.state;
    if (state?.isOn !== true) return undefined;
    const given = name === defaultUser ? this.#givenHash : undefined;
    return given ?? (state.noPassword ? "nopass" : String(state.passwords));
  }

  #remove(name: string): void {
    const before = this.#accounts.get(name)?.access.state ?? newUser;
    // Who holds the account still may do nothing with it.
    const account = this.#set(name, newUser);
    this.#accounts.delete(name);
    this.#tell({ account, isDeleted: true, before });
  }

  /** The user of clients that have not logged in. */
  get default(): Account {
    return this.#accounts.get(defaultUser) as Account;
  }

  /** Ordered by name. */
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

  /** A random password of so many hexadecimal digits. */
  makePassword(digits: number): string {
    const bytes = this.#random.bytes(Math.ceil(digits / 2));
    return Buffer.from(bytes).toString("hex").slice(0, digits);
  }

  /**
   * Checks a password for authenticate(), which is to be called after it. undefined: there is
   * nothing to wait for. `client` is the sender's address: a client that sends many wrong passwords
   * does not delay others. Rejects with OVERLOADED when too many wait.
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
   * The user with this name and password, as far as verify() has found out that it is right;
   * undefined if there is none, or it is off.
   */
  authenticate(name: string, password: string): Account | undefined {
    const account = this.#accounts.get(name);
    if (account?.access.state.isOn !== true) return undefined;
    const { noPassword, passwords, scram } = account.access.state;
    if (noPassword) return account;
    const stored = this.#passwords.known(passwordHash(password), passwords);
    if (stored === undefined) return undefined;
    const isNew = passwords.every(isStoredPassword) && scram?.[stored] !== undefined;
    if (!isNew && !this.#isCopy) this.#renewSoon(name, password);
    return account;
  }

  /** For a login with SCRAM. Waits for a change of the user that is in progress. */
  async scramLogin(name: string): Promise<ScramLogin> {
    await this.#changing.get(name);
    const state = this.#accounts.get(name)?.access.state;
    const stored = state?.isOn === true ? Object.values(state.scram ?? {}) : [];
    const keys = stored.flatMap((text) => readScramKeys(text) ?? []);
    this.#secret ??= Buffer.from(this.#random.bytes(SECRET_BYTES)).toString("hex");
    return { salt: keys[0]?.salt ?? decoySalt(this.#secret, name), keys };
  }

  /** After a wrong proof of a password: makes guessing as slow as verify() does. */
  slowDown(client: string): Promise<void> {
    return this.#passwords.waste(client.replace(/:\d+$/, ""));
  }

  /** Whether this is a user's only password. */
  async hasOnly(name: string, password: string): Promise<boolean> {
    const { noPassword = true, passwords = [] } = this.#accounts.get(name)?.access.state ?? {};
    if (noPassword || passwords.length !== 1) return false;
    const sha256 = passwordHash(password);
    return (await this.#passwords.reveal(passwords, [sha256]))[0] === sha256;
  }

  /** Gives the default user this password and no other until the database is closed. */
  requirePassword(password: string): void {
    const { state } = this.default.access;
    this.#isGiven = true;
    this.#given = [named(password)];
    const isOther = this.#givenHash !== undefined && this.#givenHash !== passwordHash(password);
    if (isOther) void this.logins.endAllOf(defaultUser);
    this.#givenHash = passwordHash(password);
    this.#set(defaultUser, {
      ...state,
      noPassword: false,
      passwords: [passwordHash(password)],
    });
    // Clients without a password lose the rights of the default user.
    this.#tell({ account: this.default, isDeleted: false, before: state });
  }

  /**
   * Stores this as the default user's only password; with "" it needs none. Resolves once it is
   * durable. Rejects with INVALID_ARGUMENT if that would let other machines in.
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
    const given = noPassword ? [] : [named(password)];
    const passwords = given.map(({ sha256 }) => sha256);
    const change = (before = everything): AccessState => ({ ...before, noPassword, passwords });
    return this.#update(defaultUser, change, given);
  }

  /**
   * Applies rules to a user, who is created if missing. All or nothing; resolves once it is
   * durable. Rejects with INVALID_ARGUMENT for a bad rule or name, with TOO_LARGE for too many
   * users.
   */
  async change(name: string, words: readonly string[], names: RuleNames): Promise<void> {
    const rules = joinSelectors(words);
    const change = (before: AccessState | undefined): AccessState => {
      return rules.reduce((state, rule) => applyRule(state, rule, names), before ?? newUser);
    };
    return this.#update(
      name,
      change,
      rules.flatMap((rule) => passwordNamed(rule) ?? []),
    );
  }

  /**
   * Makes of a user what `change` says, which is given what is there (undefined: no such user).
   * Passwords that it adds are SHA-256 hashes; those that exist are, too, if `given` has them.
   * Who replaces the user's rules, as roles do, means all that it may do: its selectors end.
   * Resolves once it is durable; rejects with what `change` throws, as change() otherwise.
   */
  update(
    name: string,
    change: (before: AccessState | undefined) => AccessState,
    given: readonly NamedPassword[] = [],
  ): Promise<void> {
    const changeAll = (before: AccessState | undefined): AccessState => {
      const changed = change(before);
      const kinds = ["commands", "keys", "channels", "namespaces"] as const;
      const isReplaced = kinds.some((kind) => changed[kind] !== before?.[kind]);
      return before !== undefined && isReplaced ? withoutSelectors(changed) : changed;
    };
    return this.#update(name, changeAll, given);
  }

  #update(
    name: string,
    change: (before: AccessState | undefined) => AccessState,
    given: readonly NamedPassword[],
  ): Promise<void> {
    return this.#next([name], async () => {
      const before = this.#accounts.get(name)?.access.state;
      const hashes = given.map(({ sha256 }) => sha256);
      const passwords = await this.#passwords.reveal(before?.passwords ?? [], hashes);
      const shown = before && { ...before, passwords };
      const changed = change(shown);
      if (changed === shown) return;
      checkName(name);
      const state = await this.#withKeys(changed, before, given);
      const account = await (before ? this.#store(name, state) : this.#create(name, state));
      const isOther = shown !== undefined && hasOtherPasswords(shown, changed);
      if (isOther && name === defaultUser) this.#givenHash = undefined;
      this.#tell({ account, isDeleted: false, before: before ?? newUser });
      if (isOther || (before?.isOn === true && !state.isOn)) await this.logins.endAllOf(name);
    });
  }

  /**
   * Replaces a user's passwords that an earlier version stored as a plain SHA-256, and makes keys
   * for SCRAM of the one that is given. That of requirePassword() is not stored, but shown as if it
   * were.
   */
  renewPasswords(name: string, password?: string): Promise<void> {
    return this.#next([name], async () => {
      const state = this.#accounts.get(name)?.access.state;
      if (state === undefined) return;
      const isGiven = this.#isGiven && name === defaultUser;
      const given = password === undefined ? (isGiven ? this.#given : []) : [named(password)];
      const hashes = given.map(({ sha256 }) => sha256);
      const passwords = await this.#passwords.reveal(state.passwords, hashes);
      const renewed = await this.#withKeys({ ...state, passwords }, state, given);
      // requirePassword() does not wait for its turn: the old password must not come back.
      if (this.#accounts.get(name)?.access.state !== state) return;
      if (String(renewed.passwords) === String(state.passwords) && !hasMoreKeys(renewed, state)) {
        return;
      }
      if (isGiven) {
        this.#given = [];
        this.#set(name, renewed);
      } else {
        await this.#store(name, renewed);
      }
    });
  }

  /** Once the user has logged in. If it fails, a later login tries again. */
  #renewSoon(name: string, password: string): void {
    if ((this.#renewing.get(name) ?? 0) > this.#shard.now) return;
    this.#renewing.set(name, Number.POSITIVE_INFINITY);
    this.renewPasswords(name, password).then(
      () => this.#renewing.delete(name),
      () => this.#renewing.set(name, this.#shard.now + RENEWAL_PAUSE_MS),
    );
  }

  /** The state as it is stored: with hashes of its passwords, and keys of those that are given. */
  async #withKeys(
    { scram = {}, ...changed }: AccessState,
    before: AccessState | undefined,
    given: readonly NamedPassword[],
  ): Promise<AccessState> {
    const passwords = await this.#passwords.store(changed.passwords, before?.passwords ?? []);
    const keys: Record<string, string> = {};
    const salt = scramSalt(scram, this.#random);
    for (const [at, stored] of passwords.entries()) {
      const text = given.find(({ sha256 }) => sha256 === changed.passwords[at])?.text;
      const own = scram[stored] ?? (text === undefined ? text : await makeScramKeys(text, salt));
      if (own !== undefined) keys[stored] = own;
    }
    const hasKeys = Object.keys(keys).length > 0;
    return { ...changed, passwords, ...(hasKeys ? { scram: keys } : {}) };
  }

  /** Deletes users; resolves with how many there were, once it is durable. */
  delete(names: readonly string[]): Promise<number> {
    return this.#next(names, async () => {
      if (names.includes(defaultUser)) {
        throw new CronosError("INVALID_ARGUMENT", "The 'default' user cannot be removed");
      }
      const found = [...new Set(names)].filter((name) => this.#accounts.has(name));
      if (found.length === 0) return 0;
      await this.#shard.execute((tx) => {
        for (const name of found) tx.delete(prefix + name);
      });
      for (const name of found) this.#remove(name);
      await this.logins.endAllOf(...found);
      return found.length;
    });
  }

  /** Notes what HTTP or gRPC refused to a user; its `client` may be unknown. */
  refused(
    user: string,
    { reason, object }: Pick<AccessLogEntry, "reason" | "object">,
    client = "HTTP or gRPC",
  ): void {
    const at = wallTimeMs(this.#shard.now);
    this.denials.add({ reason, object, user, client, context: "toplevel", at });
  }

  /** Reports users that were changed or deleted; the function returned ends it. */
  onChange(listener: (change: UserChange) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #tell(change: UserChange): void {
    for (const listener of this.#listeners) listener(change);
  }

  async #create(name: string, state: AccessState): Promise<Account> {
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

  async #store(name: string, state: AccessState): Promise<Account> {
    const value = Buffer.from(JSON.stringify(state));
    await this.#shard.execute((tx) => {
      // A leaked account can be switched off on a full disk, too.
      tx.useReserve(RESERVE_BYTES);
      tx.put(prefix + name, value);
    });
    return this.#set(name, state);
  }

  #set(name: string, state: AccessState): Account {
    const access = new Access(state);
    const known = this.#accounts.get(name);
    const stored = known?.access.state.passwords ?? [];
    this.#passwords.forget(stored.filter((each) => !state.passwords.includes(each)));
    if (known === undefined) {
      const account = { name, access, refused: (denial: Denial) => this.refused(name, denial) };
      this.#accounts.set(name, account);
      return account;
    }
    known.access = access;
    return known;
  }

  /** Runs a change of these users after those before it, each of which sees the one before. */
  #next<T>(names: readonly string[], change: () => Promise<T>): Promise<T> {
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

function hasMoreKeys({ scram: after = {} }: AccessState, before: AccessState): boolean {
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

/** Whether clients without credentials are this user. */
export function isOpen({ access }: Account): boolean {
  return access.state.isOn && access.state.noPassword;
}
