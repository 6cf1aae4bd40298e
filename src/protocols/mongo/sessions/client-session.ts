/**
 * A MongoDB logical session, which tracks the state of its latest txnNumber. Each number identifies
 * either a retryable write or a transaction:
 *
 *   none ── retryable write ──> none; the result is stored, see `Once` in documents-api.ts
 *        └─ begin() ──> open ── commit() ──> committed; a repeated commit succeeds
 *                         └── abort(), an error, or a minute without a command ──> aborted
 *
 * A commit stores a marker in the database, so that its outcome is known even after a restart.
 */
import { must } from "../../../base/assert.ts";
import { isCronosError } from "../../../base/errors.ts";
import type { Key } from "../../../base/key.ts";
import { keyFromBytes } from "../../../base/key.ts";
import { sha256 } from "../../../base/sha256.ts";
import type { UserChange } from "../../../engine/auth/user-store.ts";
import type { DocumentTransactionControl } from "../../../engine/documents/document-calls.ts";
import type { DocumentService } from "../../../engine/documents/document-service.ts";
import type { Session } from "../../../engine/sessions/session.ts";
import { receiptSessionKey } from "../../../models/documents/retryable-write-receipts.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { isMemoryExhaustedError } from "../../../shard/transaction-size.ts";
import { abortIfPermissionsLost } from "../../clients.ts";

const NO_NUMBER = -1n;

type OutcomeLookup = Pick<DocumentService, "outcomeOf">;
type State = "none" | "open" | "committed" | "aborted";

export class ClientSession {
  readonly id: string;
  /**
   * When the session was last moved to the end of the LRU order in ClientSessionRegistry, in
   * monotonic ms.
   */
  lastMove = 0;
  /** The key under which the results of the session's retryable writes are stored. */
  readonly key: Key;
  /** Resolves when the running retryable write, if any, has finished. */
  writing: Promise<void> | undefined;
  readonly #openSession: () => Session;
  readonly #cursorsEnd: Set<() => void> = new Set();
  #number = NO_NUMBER;
  #state: State = "none";
  /** Whether the last transaction lacked memory. Drivers retry such a one almost at once. */
  #lackedMemory = false;
  #session: Session | undefined;
  #transactions: DocumentTransactionControl | undefined;
  #begunNumber = NO_NUMBER;
  /** Resolves when the transaction's running command, if any, has finished. */
  #running: Promise<void> | undefined;

  constructor(id: string, openSession: () => Session) {
    this.id = id;
    this.key = receiptSessionKey(id);
    this.#openSession = openSession;
  }

  /** The engine session in which transactions run. */
  get session(): Session {
    this.#session ??= this.#openSession();
    return this.#session;
  }

  get isOpen(): boolean {
    return this.#state === "open";
  }

  get control(): DocumentTransactionControl | undefined {
    return this.#transactions;
  }

  /** Returns whether this is the last transaction that the session has begun in this process. */
  hasBegun(number: bigint): boolean {
    return number === this.#begunNumber;
  }

  /** Begins a retryable write. Returns whether an earlier attempt may have applied it. */
  beginWrite(number: bigint): boolean {
    this.#checkNumber(number);
    if (number === this.#number) return true;
    // The first write that this process sees of a session may be a retry of one that another
    // process applied.
    const isFirst = this.#number === NO_NUMBER;
    this.#next(number);
    return isFirst;
  }

  /** Registers a running write, so that a retry that arrives meanwhile waits for it to finish. */
  waitFor(write: Promise<unknown>): void {
    const ended = (): void => {
      if (this.writing === writing) this.writing = undefined;
    };
    const writing = write.then(ended, ended);
    this.writing = writing;
  }

  /** Begins a transaction. If a promise is returned, the caller must await it. */
  begin(
    number: bigint,
    documents?: Pick<DocumentService, "transactionsOf">,
    database?: string,
  ): Promise<void> | undefined {
    this.#checkNumber(number);
    if (number === this.#number) {
      const text = `Cannot start a transaction at given transaction number ${number}`;
      throw mqlError(50911, `${text}: it was used already`);
    }
    this.#next(number);
    this.#state = "open";
    this.#begunNumber = number;
    // Queue the start, because applications send further commands without waiting for the first,
    // and a command of the previous transaction may still be running.
    return this.run(() => this.#begin(number, documents, database)) as Promise<void> | undefined;
  }

  #begin(
    number: bigint,
    documents?: Pick<DocumentService, "transactionsOf">,
    database?: string,
  ): Promise<void> | undefined {
    if (!this.#isOpenAs(number)) return undefined;
    if (this.#lackedMemory) {
      this.#lackedMemory = false;
      return this.session.memoryRetryTurn().then(() => this.#begin(number, documents, database));
    }
    this.#transactions = documents?.transactionsOf(this.session, database) ?? this.session;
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

  /** Runs a command of the transaction after the previous command has finished. */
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
   * Commits the transaction, which is over afterwards even if the commit fails. It first waits for
   * a running statement, which would otherwise be committed in part, and for an earlier attempt of
   * the same commit.
   */
  async commit(number: bigint, documents?: OutcomeLookup): Promise<void> {
    await this.run(() => this.#commit(number, documents));
  }

  async #commit(number: bigint, documents?: OutcomeLookup): Promise<void> {
    if (number === this.#number && this.#state === "committed") return;
    if (number > this.#number || (number === this.#number && this.#state === "none")) {
      await this.#checkOutcome(number, documents);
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
      // The commit may have reached the log despite the error, so a retry must look up the stored
      // marker.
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
    if (transaction === undefined) return;
    this.#lackedMemory = isMemoryExhaustedError(transaction.endedBy);
    this.#transactions?.rollback(transaction);
  }

  /** Ends the open transaction if its user may no longer make its writes. */
  userChanged(change: UserChange): void {
    if (change.isDeleted) this.abort();
    else abortIfPermissionsLost(this.#session?.transaction, change);
  }

  /** Aborts the transaction after its running command has finished. */
  abortSoon(): void {
    void this.run(() => this.abort());
  }

  /** Calls `end` when the transaction ends. */
  onEnd(end: () => void): void {
    this.#cursorsEnd.add(end);
  }

  /** Advances to a new txnNumber, and aborts the previous transaction if it is still open. */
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

  /**
   * Throws unless a transaction that this process does not know was committed, for example by
   * another process.
   */
  async #checkOutcome(number: bigint, documents?: OutcomeLookup): Promise<void> {
    const { session } = this;
    const token = this.#token(number);
    const { stamp } = await (documents?.outcomeOf(session, token) ?? session.outcomeOf(token));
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
