/** The use of the message allowance by a connection that runs one request at a time. */
import type { Writable } from "node:stream";
import { SMALL_MESSAGE_BYTES } from "./message-allowance.ts";
import type {
  LargeRequest,
  MessageAllowance,
  ReplyReader,
  RequestSender,
} from "./message-allowance.ts";
import type { ReplyReservation } from "./reply-queue.ts";

/** A connection is not read while a command waits and more than this many bytes are pending. */
export const INPUT_WAITING_BYTES = 1024 * 1024;
/** No further command runs while the client has more than this many bytes of unread replies. */
const OUTPUT_WAITING_BYTES = 4 * 1024 * 1024;

interface AllowanceClient extends RequestSender, ReplyReader {
  /** Whether the client may be unable to finish sending, because its socket is not being read. */
  isBackedUp(): boolean;
}

export class ConnectionAllowance {
  readonly #allowance: MessageAllowance;
  readonly #client: AllowanceClient;
  #request: LargeRequest | undefined;
  #reservation: ReplyReservation | undefined;
  #unreadBytes = 0;
  #isClosed = false;

  constructor(allowance: MessageAllowance, client: AllowanceClient) {
    this.#allowance = allowance;
    this.#client = client;
  }

  /** Whether the socket must stay paused. */
  get isWaiting(): boolean {
    return this.#request?.isWaiting === true;
  }

  /**
   * Records that no command runs, and that `bytes` of the next one have arrived. Returns false if
   * the socket must be paused.
   */
  receive(bytes: number): boolean {
    const isSmall = bytes <= SMALL_MESSAGE_BYTES;
    if (isSmall || this.#request?.isComplete === true) this.#release();
    if (isSmall || this.#isClosed) return true;
    return (this.#request ??= this.#allowance.begin(this.#client)).receive(bytes);
  }

  /** Records that the next command has arrived completely, and starts. */
  start(): void {
    if (this.#request?.isComplete === true) this.#release();
    else this.#request?.complete();
  }

  /**
   * Writes the running request to the leader. It counts until it is sent, even after close().
   * Otherwise a follower would read new requests faster than it can send them.
   */
  forward(leader: Writable, bytes: Buffer): void {
    const request = this.#request;
    this.#request = undefined;
    const release = (): void => {
      leader.off("close", release);
      request?.release();
    };
    leader.once("close", release).write(bytes, release);
  }

  setUnread(bytes: number): void {
    if (Math.max(bytes, this.#unreadBytes) <= SMALL_MESSAGE_BYTES || this.#isClosed) return;
    this.#unreadBytes = bytes;
    this.#allowance.setUnread(this.#client, bytes);
  }

  /** Returns whether the client must read its replies before the next command runs. */
  mustRead(unreadBytes: number): boolean {
    if (unreadBytes <= SMALL_MESSAGE_BYTES) return false;
    if (unreadBytes > OUTPUT_WAITING_BYTES) return true;
    // A client that sends a whole pipeline before it reads needs the full buffer to finish sending.
    return this.#allowance.isUsedUp && !this.#client.isBackedUp();
  }

  /**
   * Returns a promise if a read must drop its reply of `bytes`. When the promise resolves, the read
   * runs again, and endRepeat() must follow.
   */
  postponeReply(bytes: number): Promise<void> | undefined {
    if (this.#isClosed) return undefined;
    this.#reservation = this.#allowance.reserveReply(bytes);
    return this.#reservation?.ready;
  }

  /** Replaces the reservation of a repeated read with the unread replies, which include its own. */
  endRepeat(unreadBytes: number): void {
    this.setUnread(unreadBytes);
    this.#reservation?.release();
    this.#reservation = undefined;
  }

  close(): void {
    this.endRepeat(0);
    this.#release();
    this.#isClosed = true;
  }

  #release(): void {
    this.#request?.release();
    this.#request = undefined;
  }
}
