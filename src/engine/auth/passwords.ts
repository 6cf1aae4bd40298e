/**
 * Whether a password is right. To find that out takes the tens of milliseconds that make guessing
 * slow (stored-password.ts), so it is done by threads of Node's pool. The other half of the pool is
 * left to files. What was found is remembered for as long as the process runs:
 *
 *   right   for as long as the password is stored; one entry for each stored password at most
 *   wrong   the newest, until the user gets other passwords
 *
 * Memory holds neither passwords nor plain hashes of them, only hashes with a secret of this
 * process. A wrong password takes the same time whether the user exists or not.
 */
import { hash } from "node:crypto";
import type { Random } from "../../ports/random.ts";
import { FairTurns } from "./fair-turns.ts";
import { isStoredPassword, newSalt, saltOf, storedPassword } from "./stored-password.ts";

const WRONG_MAX = 10_000;
const SECRET_BYTES = 32;
/** Passwords computed at a time: half of the threads of Node's pool. */
const THREADS = 2;
/** The owner of what administrators change, beside the addresses of clients. */
const changes = "changes of users";
const none: readonly string[] = [];
const decoySalt = "A".repeat(22);

/** A user name and a password to check. */
export interface Login {
  readonly name: string;
  /** SHA-256 of the password, in hexadecimal. */
  readonly sha256: string;
  /** What is stored of the user's passwords; undefined: no such user. */
  readonly stored: readonly string[] | undefined;
  /** Where it comes from. */
  readonly client: string;
}

export class Passwords {
  readonly #random: Random;
  readonly #turns = new FairTurns(THREADS);
  /** By stored password. */
  readonly #right = new Map<string, string>();
  /** With the passwords that the user had. */
  readonly #wrong = new Map<string, readonly string[]>();
  readonly #checks = new Map<string, Promise<void>>();
  #secret: string | undefined;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Which of those that are stored the password is, as far as check() has found it out. */
  known(sha256: string, stored: readonly string[]): string | undefined {
    return this.#known(sha256, stored);
  }

  /** Takes the time of a wrong password, for logins that are checked in another way. */
  async waste(client: string): Promise<void> {
    await this.#turns.run(client, () => storedPassword("", decoySalt));
  }

  /** Finds out whether it is right, for known(); undefined: there is nothing to find out. */
  check({ name, sha256, stored = none, client }: Login): Promise<void> | undefined {
    const login = this.#hidden(`${sha256}${name}`);
    if (this.#wrong.get(login) === stored) return undefined;
    const running = this.#checks.get(login);
    if (running !== undefined) return running;
    const check = this.#turns.run(client, async () => {
      const isRight = (await this.#find(sha256, stored, [decoySalt])) !== undefined;
      if (!isRight) this.#remember(login, stored);
    });
    const done = check.finally(() => this.#checks.delete(login));
    this.#checks.set(login, done);
    return done;
  }

  /** The stored passwords, but by its SHA-256 each of which that is given. */
  async reveal(stored: readonly string[], given: readonly string[]): Promise<readonly string[]> {
    let revealed = stored;
    for (const sha256 of given) {
      const found =
        this.#known(sha256, stored) ?? (await this.#change(() => this.#find(sha256, stored, [])));
      if (found === undefined || found === sha256) continue;
      revealed = revealed.map((each) => (each === found ? sha256 : each));
    }
    return revealed;
  }

  /** What to store for passwords, some of which exist by their SHA-256. */
  async store(passwords: readonly string[], before: readonly string[]): Promise<readonly string[]> {
    if (passwords.every(isStoredPassword)) return passwords;
    const stored: string[] = [];
    let salt = passwords.map(saltOf).find((each) => each !== undefined);
    for (const password of passwords) {
      const known = isStoredPassword(password) ? password : this.#known(password, before);
      if (known !== undefined && isStoredPassword(known)) {
        stored.push(known);
      } else {
        const own = (salt ??= newSalt(this.#random));
        const made = await this.#change(() => storedPassword(password, own));
        this.#right.set(made, this.#hidden(password));
        stored.push(made);
      }
      salt ??= saltOf(stored.at(-1) ?? "");
    }
    return stored;
  }

  /** These are no longer stored. */
  forget(stored: readonly string[]): void {
    for (const each of stored) this.#right.delete(each);
  }

  #change<T>(task: () => Promise<T>): Promise<T> {
    return this.#turns.run(changes, task, Number.POSITIVE_INFINITY);
  }

  #known(sha256: string, stored: readonly string[]): string | undefined {
    if (stored.length === 0) return undefined;
    const hidden = this.#hidden(sha256);
    return stored.find((each) => each === sha256 || this.#right.get(each) === hidden);
  }

  /** Which of the stored ones it is; `salts` are tried if there are no others. */
  async #find(
    sha256: string,
    stored: readonly string[],
    salts: readonly string[],
  ): Promise<string | undefined> {
    const known = this.#known(sha256, stored);
    if (known !== undefined) return known;
    const own = new Set(stored.flatMap((each) => saltOf(each) ?? []));
    for (const salt of own.size > 0 ? own : salts) {
      const made = await storedPassword(sha256, salt);
      if (!stored.includes(made)) continue;
      this.#right.set(made, this.#hidden(sha256));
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

  /** The hash of a SHA-256, and what follows it, with the secret before it. */
  #hidden(text: string): string {
    this.#secret ??= Buffer.from(this.#random.bytes(SECRET_BYTES)).toString("hex");
    return hash("sha256", this.#secret + text, "base64");
  }
}
