/**
 * Verifies passwords. Hashing deliberately takes tens of milliseconds to slow down guessing
 * (stored-password.ts), so it runs on half of Node's thread pool. The other half is left for file
 * I/O. Results are cached in memory:
 *
 *   correct   while the password is stored; at most one entry per stored password
 *   wrong     the most recent attempts, until the user's passwords change
 *
 * The caches hold neither passwords nor their plain hashes, only hashes keyed with a per-process
 * secret. A wrong password takes the same time whether or not the user exists.
 */
import { hash } from "node:crypto";
import type { Random } from "../../ports/random.ts";
import { FairTaskQueue } from "./fair-task-queue.ts";
import { isStoredPassword, newSalt, saltOf, deriveStoredPassword } from "./stored-password.ts";

const WRONG_MAX = 10_000;
const SECRET_BYTES = 32;
/** The number of passwords hashed concurrently, which is half of Node's thread pool. */
const THREADS = 2;
/**
 * The task queue's owner name for hashing passwords when a user is changed. Logins are queued under
 * the client's address instead.
 */
const changes = "changes of users";
const none: readonly string[] = [];
const decoySalt = "A".repeat(22);

/** A user name and a password to check. */
export interface LoginAttempt {
  readonly name: string;
  /** SHA-256 of the password, in hexadecimal. */
  readonly sha256: string;
  /** The user's stored password hashes, or undefined if the user does not exist. */
  readonly stored: readonly string[] | undefined;
  /** The client's address. */
  readonly client: string;
}

export class PasswordVerifier {
  readonly #random: Random;
  readonly #queue = new FairTaskQueue(THREADS);
  /** Maps each stored hash to the keyed hash of the password that was verified against it. */
  readonly #correct = new Map<string, string>();
  /** Maps each failed attempt to the stored hashes that the user had at the time. */
  readonly #wrong = new Map<string, readonly string[]>();
  readonly #checks = new Map<string, Promise<void>>();
  #secret: string | undefined;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Returns the stored hash that matches the password, using only results cached by check(). */
  cachedMatch(sha256: string, stored: readonly string[]): string | undefined {
    return this.#cachedMatch(sha256, stored);
  }

  /**
   * Takes as long as checking a wrong password. Other login mechanisms use this to delay failures.
   */
  async simulateCheck(client: string): Promise<void> {
    await this.#queue.run(client, () => deriveStoredPassword("", decoySalt));
  }

  /**
   * Verifies the password and caches the result for cachedMatch(). Returns undefined if the
   * password is already known to be wrong.
   */
  check({ name, sha256, stored = none, client }: LoginAttempt): Promise<void> | undefined {
    const login = this.#keyedHash(`${sha256}${name}`);
    if (this.#wrong.get(login) === stored) return undefined;
    const running = this.#checks.get(login);
    if (running !== undefined) return running;
    const check = this.#queue.run(client, async () => {
      const isRight = (await this.#find(sha256, stored, [decoySalt])) !== undefined;
      if (!isRight) this.#remember(login, stored);
    });
    const done = check.finally(() => this.#checks.delete(login));
    this.#checks.set(login, done);
    return done;
  }

  /**
   * Returns a copy of `stored` in which the scrypt hash of each `given` password is replaced by
   * that password's SHA-256. `given` holds SHA-256 values.
   */
  async reveal(stored: readonly string[], given: readonly string[]): Promise<readonly string[]> {
    let revealed = stored;
    for (const sha256 of given) {
      const found =
        this.#cachedMatch(sha256, stored) ??
        (await this.#change(() => this.#find(sha256, stored, [])));
      if (found === undefined || found === sha256) continue;
      revealed = revealed.map((each) => (each === found ? sha256 : each));
    }
    return revealed;
  }

  /** Converts passwords to their stored form. Entries that are still a plain SHA-256 are hashed. */
  async store(passwords: readonly string[], before: readonly string[]): Promise<readonly string[]> {
    if (passwords.every(isStoredPassword)) return passwords;
    const stored: string[] = [];
    let salt = passwords.map(saltOf).find((each) => each !== undefined);
    for (const password of passwords) {
      const known = isStoredPassword(password) ? password : this.#cachedMatch(password, before);
      if (known !== undefined && isStoredPassword(known)) {
        stored.push(known);
      } else {
        const own = (salt ??= newSalt(this.#random));
        const made = await this.#change(() => deriveStoredPassword(password, own));
        this.#correct.set(made, this.#keyedHash(password));
        stored.push(made);
      }
      salt ??= saltOf(stored.at(-1) ?? "");
    }
    return stored;
  }

  /** Caches the result of another process, which has derived these hashes from the password. */
  trust(stored: readonly string[], sha256: string): void {
    for (const each of stored) this.#correct.set(each, this.#keyedHash(sha256));
  }

  /** Drops the cached results for hashes that are no longer stored. */
  forget(stored: readonly string[]): void {
    for (const each of stored) this.#correct.delete(each);
  }

  #change<T>(task: () => Promise<T>): Promise<T> {
    return this.#queue.run(changes, task, Number.POSITIVE_INFINITY);
  }

  #cachedMatch(sha256: string, stored: readonly string[]): string | undefined {
    if (stored.length === 0) return undefined;
    const hidden = this.#keyedHash(sha256);
    return stored.find((each) => each === sha256 || this.#correct.get(each) === hidden);
  }

  /**
   * Returns the stored hash that matches the password. If `stored` has no salts, the password is
   * hashed with `salts` instead, so that the call takes the same time.
   */
  async #find(
    sha256: string,
    stored: readonly string[],
    salts: readonly string[],
  ): Promise<string | undefined> {
    const known = this.#cachedMatch(sha256, stored);
    if (known !== undefined) return known;
    const own = new Set(stored.flatMap((each) => saltOf(each) ?? []));
    for (const salt of own.size > 0 ? own : salts) {
      const made = await deriveStoredPassword(sha256, salt);
      if (!stored.includes(made)) continue;
      this.#correct.set(made, this.#keyedHash(sha256));
      return made;
    }
    return undefined;
  }

  #remember(login: string, stored: readonly string[]): void {
    this.#wrong.delete(login);
    this.#wrong.set(login, stored);
    if (this.#wrong.size <= WRONG_MAX) return;
    for (const oldest of this.#wrong.keys()) {
      this.#wrong.delete(oldest);
      break;
    }
  }

  /** Hashes `text` with the per-process secret as a prefix. */
  #keyedHash(text: string): string {
    this.#secret ??= Buffer.from(this.#random.bytes(SECRET_BYTES)).toString("hex");
    return hash("sha256", this.#secret + text, "base64");
  }
}
