/**
 * A session as clients have it: what its last txnNumber stands for. Each number is used once, for a
 * write that may be sent again, or for a transaction:
 *
 *   none ── write: none; what it did is stored with it, see Once in documents-api.ts
 *        └─ begin() ──> open ── commit() ──> committed: again gives ok again
 *                         └── abort(), an error, no command for a minute ──> aborted
 *
 * A commit leaves a mark in the database, so that its outcome is known after a restart, too.
 */
import { must } from "../../../base/assert.ts";
import { isCronosError } from "../../../base/errors.ts";
import type { Key } from "../../../base/key.ts";
import { keyFromBytes } from "../../../base/key.ts";
import { sha256 } from "../../../base/sha256.ts";
import type { Documents } from "../../../engine/documents/documents.ts";
import type { Session, Transactions } from "../../../engine/sessions/session.ts";
import { writeSession } from "../../../models/documents/receipts.ts";
import { mqlError } from "../../../mql/mql-error.ts";

const NO_NUMBER = -1n;

type State = "none" | "open" | "committed" | "aborted";

export class ClientSession {
  readonly id: string;
  /** When ClientSessions put it last in their order, monotonic ms. */
  lastMove = 0;
  /** What stands for the session where its writes are stored. */
  readonly key: Key;
  /** Resolves when the write that this number stands for has ended. */
  writing: Promise<void> | undefined;
  readonly #openSession: () => Session;
  readonly #cursorsEnd: Set<() => void> = new Set();
  #number = NO_NUMBER;
  #state: State = "none";
  #session: Session | undefined;
  #transactions: Transactions | undefined;
  /** The command of the transaction that runs now. */
  #running: Promise<void> | undefined;

  constructor(id: string, openSession: () => Session) {
    this.id = id;
    this.key = writeSession(id);
    this.#openSession = openSession;
  }

  /** Where the transaction works. */
  get session(): Session {
    this.#session ??= this.#openSession();
    return this.#session;
  }

  get isOpen(): boolean {
    return this.#state === "open";
  }

  /** Begins a write that may be sent again. Returns whether it may have been done before. */
  beginWrite(number: bigint): boolean {
    this.#checkNumber(number);
    if (number === this.#number) return true;
    // Another process may have had the session until now.
    const isFirst = this.#number === NO_NUMBER;
    this.#next(number);
    return isFirst;
  }

  /** The write takes its time: the same one waits for its end if it comes meanwhile. */
  waitFor(write: Promise<unknown>): void {
    const ended = (): void => {
      if (this.writing === writing) this.writing = undefined;
    };
    const writing = write.then(ended, ended);
    this.writing = writing;
  }

  /** Begins a transaction. What is returned must be awaited. */
  begin(number: bigint, documents?: Pick<Documents, "transactionsOf">): Promise<void> | undefined {
    this.#checkNumber(number);
    if (number === this.#number) {
      const text = `Cannot start a transaction at given transaction number ${number}`;
      throw mqlError(50911, `${text}: it was used already`);
    }
    this.#next(number);
    this.#state = "open";
    // Programs send further commands without waiting for the first one. A command of the previous
    // transaction may still be running, too.
    return this.run(() => this.#begin(number, documents)) as Promise<void> | undefined;
  }

  #begin(number: bigint, documents?: Pick<Documents, "transactionsOf">): Promise<void> | undefined {
    if (!this.#isOpenAs(number)) return undefined;
    this.#transactions = documents?.transactionsOf(this.session) ?? this.session;
    return this.#transactions.begin()?.then(
      () => {
        if (!this.#isOpenAs(number)) this.#rollback();
      },
      (error: unknown) => {
        this.abort(number);
        throw error;
      },
    );
  }

  #isOpenAs(number: bigint): boolean {
    return number === this.#number && this.#state === "open";
  }

  /** Throws unless the transaction of this number is open. */
  check(number: bigint): void {
    if (number !== this.#number || this.#state === "none") {
      throw mqlError(
        "NoSuchTransaction",
        `Given transaction number ${number} does not match any in-progress transactions. ` +
          `The active transaction number is ${this.#number}`,
      );
    }
    if (this.#state === "open" && this.#session?.transaction?.endedBy !== undefined) this.abort();
    const text = `Transaction with { txnNumber: ${number} } has been ${this.#state}.`;
    if (this.#state === "aborted") throw mqlError("NoSuchTransaction", text);
    if (this.#state === "committed") throw mqlError("TransactionCommitted", text);
  }

  /** Does a command of the transaction when the one before it is done. */
  run<T>(command: () => T | Promise<T>): T | Promise<T> {
    if (this.#running !== undefined) return this.#running.then(() => this.run(command));
    const result = command();
    return result instanceof Promise ? this.#block(result) : result;
  }

  #block<T>(work: Promise<T>): Promise<T> {
    const ended = (): void => {
      if (this.#running === running) this.#running = undefined;
    };
    const running = work.then(ended, ended);
    this.#running = running;
    return work;
  }

  /**
   * Waits for a running statement, of which only a part would be committed otherwise, and for an
   * earlier attempt of the same commit. The transaction has ended afterwards, also after an error.
   */
  async commit(number: bigint): Promise<void> {
    await this.run(() => this.#commit(number));
  }

  async #commit(number: bigint): Promise<void> {
    if (number === this.#number && this.#state === "committed") return;
    if (number > this.#number || (number === this.#number && this.#state === "none")) {
      await this.#checkOutcome(number);
      return;
    }
    this.check(number);
    const { session } = this;
    const { transaction } = session;
    this.#endCursors();
    this.#state = "aborted";
    if (transaction === undefined) return;
    try {
      await must(this.#transactions).commit(transaction, this.#token(number));
      if (number === this.#number) this.#state = "committed";
    } catch (error) {
      // The log may have it all the same: whoever asks again is told by the mark.
      if (number === this.#number && !isCronosError(error, "CONFLICT")) this.#state = "none";
      throw error;
    }
  }

  /** Rolls back the transaction with this number if it is open. A running statement then fails. */
  abort(number = this.#number): void {
    if (!this.#isOpenAs(number)) return;
    this.#state = "aborted";
    this.#endCursors();
    this.#rollback();
  }

  #rollback(): void {
    const transaction = this.#session?.transaction;
    if (transaction !== undefined) this.#transactions?.rollback(transaction);
  }

  /** As abort(), but a command that is running ends first. */
  abortSoon(): void {
    void this.run(() => this.abort());
  }

  /** Calls `end` when the transaction ends. */
  onEnd(end: () => void): void {
    this.#cursorsEnd.add(end);
  }

  /** Another number than the last one: what that stood for is over. */
  #next(number: bigint): void {
    this.abort();
    this.#number = number;
    this.#state = "none";
    this.writing = undefined;
  }

  #checkNumber(number: bigint): void {
    if (number >= this.#number) return;
    throw mqlError(
      "TransactionTooOld",
      `Cannot start transaction ${number} on this session because a newer transaction ` +
        `${this.#number} has already started`,
    );
  }

  /** Of a transaction that this process does not know: another one may have committed it. */
  async #checkOutcome(number: bigint): Promise<void> {
    const { stamp } = await this.session.outcomeOf(this.#token(number));
    if (stamp === undefined) {
      throw mqlError("NoSuchTransaction", `Transaction ${number} was not committed`);
    }
    if (number < this.#number) return;
    this.#next(number);
    this.#state = "committed";
  }

  #endCursors(): void {
    for (const end of this.#cursorsEnd) end();
    this.#cursorsEnd.clear();
  }

  #token(number: bigint): Key {
    return sha256(keyFromBytes(Buffer.from(`mongo ${this.id} ${number}`, "latin1")));
  }
}
