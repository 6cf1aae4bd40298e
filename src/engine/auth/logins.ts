/**
 * Logins that outlast a request: the sessions of browsers. They are rows, so that they hold after a
 * restart and on every node.
 *
 *   row key                          value
 *   "O" 1, SHA-256 of the token      JSON of LoginRow
 *
 * A token is the user's name and a secret, both as base64url, with a dot between. It is not stored,
 * so rows and backups let nobody in. A row has a stamp of the user's passwords: the login ends with
 * them, also when they are changed while no server runs.
 */
import { createHmac, hash } from "node:crypto";
import { keyAfterPrefix, keyFromBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { jsonValue, readJson } from "../../models/events/topics/rows.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Random } from "../../ports/random.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { AccessState } from "./access.ts";

export const loginPrefix: Key = "O\x01";
export const LOGIN_MS = 24 * 3_600_000;
/** Beyond these the oldest ones end. */
export const LOGINS_OF_USER_MAX = 100;
const LOGINS_MAX = 5_000;
const SECRET_BYTES = 32;
/** What a login may take of a full disk: that is when an operator needs it. */
const RESERVE_BYTES = 4_096;

interface LoginRow {
  /** Binary. */
  readonly user: string;
  readonly expiresAt: number;
  readonly stamp: string;
  /** Of the page that has logged in, as its browser calls it. */
  readonly origin?: string | undefined;
}

export interface Login extends Omit<LoginRow, "stamp"> {
  readonly token: string;
}

export interface LoginsParts {
  readonly shard: Shard;
  readonly random: Random;
  readonly clock: Pick<Clock, "now">;
  /** Text that changes with a user's passwords; undefined: there is no such user, or it is off. */
  readonly passwordsOf: (user: string) => string | undefined;
}

export class Logins {
  readonly #parts: LoginsParts;
  /** What the log did not take: rows, and undefined for those that have ended. */
  readonly #unstored = new Map<Key, LoginRow | undefined>();

  constructor(parts: LoginsParts) {
    this.#parts = parts;
  }

  /** For a user whose password has just been checked. */
  async begin(user: string, origin: string | undefined): Promise<Login> {
    const { random, clock, passwordsOf } = this.#parts;
    const parts = [Buffer.from(user, "latin1"), Buffer.from(random.bytes(SECRET_BYTES))];
    const token = parts.map((bytes) => bytes.toString("base64url")).join(".");
    const stamp = stampOf(token, passwordsOf(user) ?? "");
    const login = { user, expiresAt: clock.now() + LOGIN_MS, origin };
    const ended = this.#surplus(user).map((key) => [key, undefined] as const);
    await this.#write([...ended, [keyOf(token), { ...login, stamp }]]);
    return { ...login, token };
  }

  /** Undefined: there is none, or it has ended. */
  find(token: string): Login | undefined {
    const { shard, clock, passwordsOf } = this.#parts;
    const key = keyOf(token);
    const stored = this.#unstored.has(key) ? undefined : shard.tip.get(key);
    const row = stored === undefined ? this.#unstored.get(key) : readJson<LoginRow>(stored);
    if (row === undefined || row.expiresAt <= clock.now()) return undefined;
    const { stamp, ...login } = row;
    const passwords = passwordsOf(row.user);
    if (passwords === undefined || stampOf(token, passwords) !== stamp) return undefined;
    return { ...login, token };
  }

  async end(token: string): Promise<void> {
    if (this.find(token) !== undefined) await this.#write([[keyOf(token), undefined]]);
  }

  /** For good: they do not come back when the user is switched on again. */
  endAllOf(...users: readonly string[]): Promise<void> {
    const own = this.#all().filter(([, row]) => users.includes(row.user));
    return this.#write(own.map(([key]) => [key, undefined]));
  }

  /** Those that have expired, and those that must make way for a new one of the user. */
  #surplus(user: string): readonly Key[] {
    const now = this.#parts.clock.now();
    const newestFirst = this.#all().sort(([, a], [, b]) => b.expiresAt - a.expiresAt);
    let own = 1;
    let all = 1;
    const surplus = newestFirst.filter(([, row]) => {
      if (row.expiresAt <= now) return true;
      return (row.user === user && ++own > LOGINS_OF_USER_MAX) || ++all > LOGINS_MAX;
    });
    return surplus.map(([key]) => key);
  }

  #all(): (readonly [Key, LoginRow])[] {
    const all = new Map<Key, LoginRow | undefined>();
    for (const [key, value] of this.#parts.shard.tip.range(loginPrefix, loginsEnd)) {
      all.set(key, readJson<LoginRow>(value));
    }
    return [...new Map([...all, ...this.#unstored])].flatMap(([key, row]) => {
      return row === undefined ? [] : [[key, row] as const];
    });
  }

  /** It counts at once. A database that cannot write keeps it in memory, to be looked into. */
  async #write(changes: readonly (readonly [Key, LoginRow | undefined])[]): Promise<void> {
    if (changes.length === 0) return;
    const { shard } = this.#parts;
    for (const [key, row] of changes) this.#unstored.set(key, row);
    const write = (tx: Transaction): void => {
      tx.useReserve(RESERVE_BYTES);
      for (const [key, row] of changes) {
        if (row === undefined) tx.delete(key);
        else tx.put(key, jsonValue(row));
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

const loginsEnd = keyAfterPrefix(loginPrefix);

/** Whether a user has other passwords now, or needs one where it needed none. */
export function hasOtherPasswords(a: AccessState, b: AccessState): boolean {
  return a.noPassword !== b.noPassword || String(a.passwords) !== String(b.passwords);
}

function keyOf(token: string): Key {
  return loginPrefix + keyFromBytes(hash("sha256", token, "buffer"));
}

function stampOf(token: string, passwords: string): string {
  return createHmac("sha256", token).update(passwords).digest("base64url");
}
