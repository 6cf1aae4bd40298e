/**
 * Browser login sessions. They are stored as rows, so they survive restarts and are valid on every
 * node.
 *
 *   row key                          value
 *   "O" 1, SHA-256 of the token      JSON of LoginRow
 *
 * A token is the user name and a secret, both in base64url, joined by a dot. The token itself is
 * not stored, so access to rows or backups does not allow logging in. Each row has a fingerprint
 * (`stamp`) of the user's passwords. Changing them invalidates the login, even if no server is
 * running at the time.
 */
import { createHmac, hash } from "node:crypto";
import { keyAfterPrefix, keyFromBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { encodeJsonRowValue, decodeJsonRowValue } from "../../models/events/topics/rows.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Random } from "../../ports/random.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { StoredUserState } from "./access.ts";

export const loginSessionKeyPrefix: Key = "O\x01";
export const LOGIN_TTL_MS = 24 * 3_600_000;
/** The limits on logins per user and in total. The oldest logins are evicted first. */
export const LOGINS_PER_USER_MAX = 100;
const LOGINS_MAX = 5_000;
const SECRET_BYTES = 32;
/**
 * The reserved disk space that a login may use, so that operators can log in when the disk is full.
 */
const RESERVE_BYTES = 4_096;

interface LoginRow {
  /** The user name as a binary string. */
  readonly user: string;
  readonly expiresAt: number;
  readonly stamp: string;
  /** The origin of the page that logged in, as reported by the browser. */
  readonly origin?: string | undefined;
}

export interface LoginSession extends Omit<LoginRow, "stamp"> {
  readonly token: string;
}

export interface LoginStoreDependencies {
  readonly shard: Shard;
  readonly random: Random;
  readonly clock: Pick<Clock, "now">;
  /**
   * Returns a string that changes whenever the user's passwords change, or undefined if the user is
   * missing or disabled.
   */
  readonly passwordsOf: (user: string) => string | undefined;
}

export class LoginSessionStore {
  readonly #deps: LoginStoreDependencies;
  /** Changes that have not been written to the log. An undefined value marks a revoked login. */
  readonly #unstored = new Map<Key, LoginRow | undefined>();

  constructor(deps: LoginStoreDependencies) {
    this.#deps = deps;
  }

  /** Creates a login. The caller must have verified the user's password. */
  async begin(user: string, origin: string | undefined): Promise<LoginSession> {
    const { random, clock, passwordsOf } = this.#deps;
    const parts = [Buffer.from(user, "latin1"), Buffer.from(random.bytes(SECRET_BYTES))];
    const token = parts.map((bytes) => bytes.toString("base64url")).join(".");
    const fingerprint = passwordFingerprint(token, passwordsOf(user) ?? "");
    const login = { user, expiresAt: clock.now() + LOGIN_TTL_MS, origin };
    const ended = this.#keysToEvict(user).map((key) => [key, undefined] as const);
    await this.#write([...ended, [keyOf(token), { ...login, stamp: fingerprint }]]);
    return { ...login, token };
  }

  /** Returns the token's login, or undefined if it is unknown, expired or revoked. */
  find(token: string): LoginSession | undefined {
    const { shard, clock, passwordsOf } = this.#deps;
    const key = keyOf(token);
    const stored = this.#unstored.has(key) ? undefined : shard.tip.get(key);
    const row =
      stored === undefined ? this.#unstored.get(key) : decodeJsonRowValue<LoginRow>(stored);
    if (row === undefined || row.expiresAt <= clock.now()) return undefined;
    const { stamp, ...login } = row;
    const passwords = passwordsOf(row.user);
    if (passwords === undefined || passwordFingerprint(token, passwords) !== stamp)
      return undefined;
    return { ...login, token };
  }

  async end(token: string): Promise<void> {
    if (this.find(token) !== undefined) await this.#write([[keyOf(token), undefined]]);
  }

  /** Revokes all logins of the users. Enabling a user again does not restore them. */
  endAllOf(...users: readonly string[]): Promise<void> {
    const names = new Set(users);
    const own = this.#all().filter(([, row]) => names.has(row.user));
    return this.#write(own.map(([key]) => [key, undefined]));
  }

  /**
   * Returns the keys of logins that have expired or must be evicted before `user` logs in again.
   */
  #keysToEvict(user: string): readonly Key[] {
    const now = this.#deps.clock.now();
    const newestFirst = this.#all().sort(([, a], [, b]) => b.expiresAt - a.expiresAt);
    let own = 1;
    let all = 1;
    const surplus = newestFirst.filter(([, row]) => {
      if (row.expiresAt <= now) return true;
      return (row.user === user && ++own > LOGINS_PER_USER_MAX) || ++all > LOGINS_MAX;
    });
    return surplus.map(([key]) => key);
  }

  #all(): (readonly [Key, LoginRow])[] {
    const all = new Map<Key, LoginRow | undefined>();
    for (const [key, value] of this.#deps.shard.tip.range(loginSessionKeyPrefix, loginsEnd)) {
      all.set(key, decodeJsonRowValue<LoginRow>(value));
    }
    return [...new Map([...all, ...this.#unstored])].flatMap(([key, row]) => {
      return row === undefined ? [] : [[key, row] as const];
    });
  }

  /**
   * Applies the changes immediately. If the database cannot write, they are kept in memory, so that
   * an operator can still log in to investigate.
   */
  async #write(changes: readonly (readonly [Key, LoginRow | undefined])[]): Promise<void> {
    if (changes.length === 0) return;
    const { shard } = this.#deps;
    for (const [key, row] of changes) this.#unstored.set(key, row);
    const write = (tx: Transaction): void => {
      tx.useReserve(RESERVE_BYTES);
      for (const [key, row] of changes) {
        if (row === undefined) tx.delete(key);
        else tx.put(key, encodeJsonRowValue(row));
      }
    };
    const store = async (): Promise<void> => shard.execute(write);
    const isStored = await store().then(
      () => true,
      () => false,
    );
    for (const [key, row] of changes) {
      const isNeeded = !isStored && (row !== undefined || shard.tip.get(key) !== undefined);
      if (!isNeeded && this.#unstored.get(key) === row) this.#unstored.delete(key);
    }
  }
}

const loginsEnd = keyAfterPrefix(loginSessionKeyPrefix);

/**
 * Returns true if the two states differ in their passwords or in whether a password is required.
 */
export function passwordsDiffer(a: StoredUserState, b: StoredUserState): boolean {
  return a.noPassword !== b.noPassword || String(a.passwords) !== String(b.passwords);
}

function keyOf(token: string): Key {
  return loginSessionKeyPrefix + keyFromBytes(hash("sha256", token, "buffer"));
}

function passwordFingerprint(token: string, passwords: string): string {
  return createHmac("sha256", token).update(passwords).digest("base64url");
}
